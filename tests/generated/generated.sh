#!/usr/bin/env bash
# Generates clients with the commands of docs/languages.md from the document of a running node, and lets each one make payments there.
#
#   tests/generated/generated.sh LANGUAGE...  `go`, `java` or `csharp`. With `go`, the retries of the guide's program are tested too
#
#   QUORATE_BIN  a built binary to run instead of building one
#
# No generated file is edited, and no library is fetched from Maven Central, NuGet or a proxy for Go.
set -euo pipefail
# shellcheck source=tests/lib/testbed.sh
source "$(dirname "${BASH_SOURCE[0]}")/../lib/testbed.sh"

(($# > 0)) || die "a language is missing; see --help"
for language in "$@"; do
  case $language in
    go | java | csharp) ;;
    help | --help | -h) usage && exit ;;
    *) die "$language is not one of go, java and csharp" ;;
  esac
done

HERE=$ROOT/tests/generated
GUIDE=$ROOT/docs/languages.md
need_generator
prepare_nodes 200
tolerate_load
WORK=$(mktemp --directory "${TMPDIR:-/tmp}/quorate-generated.XXXXXX")
export QUORATE_ENDPOINTS=http://127.0.0.1:$((QUORATE_PORT + 1))

# generate LANGUAGE: runs the guide's command for this language. An error in the log does not fail the generator itself.
generate() {
  local command
  read -r -a command < <(sed ':join; /\\$/ { N; s/\\\n//; b join }' "$GUIDE" | grep "^openapi-generator-cli generate .* -g $1 ")
  curl --silent --fail --output openapi.json "$QUORATE_ENDPOINTS/openapi.json"
  "${command[@]}" >generator.log 2>&1 || die "the generator failed: $(tail generator.log)"
  ! grep ' ERROR ' generator.log || die "the generator reports errors"
}

pay_in_go() {
  need golang-go
  go mod init shop 2>/dev/null
  generate go
  awk '/^```/ { inside = /^```go$/; next } inside' "$GUIDE" >main.go
  cp "$HERE"/*_test.go .
  GOPROXY=off CGO_ENABLED=0 go test -count=1 -vet=off .
}

pay_in_java() {
  local libraries
  need libjakarta-annotation-api-java
  generate java
  # Debian lacks Jackson's module for times, but the generator contains all of Jackson.
  libraries=$(find "$GENERATOR" -name openapi-generator.jar):/usr/share/java/jakarta-annotation-api.jar
  find quorate/src/main -name '*.java' >sources
  javac -proc:none -cp "$libraries" -d classes @sources "$HERE/Payments.java"
  java -cp "classes:$libraries" Payments
}

pay_in_csharp() {
  DOTNET_ROOT=$(dotnet_folder) || skip ".NET cannot be installed from conda-forge"
  export DOTNET_ROOT DOTNET_CLI_HOME=$PWD DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE=1 \
    DOTNET_GENERATE_ASPNET_CERTIFICATE=false DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 DOTNET_EnableDiagnostics=0
  generate csharp
  cp "$HERE"/Payments.cs{,proj} .
  "$DOTNET_ROOT/dotnet" build Payments.csproj --output built --disable-build-servers --verbosity quiet -consoleLoggerParameters:ErrorsOnly
  "$DOTNET_ROOT/dotnet" built/Payments.dll
}

"$QUORATE_BIN" dev --port "$((QUORATE_PORT + 1))" --data-dir "$WORK/data" &>"$WORK/node.log" &
node=$!
trap 'kill "$node"; wait; rm --recursive --force "$WORK"' EXIT
wait_until "$PATIENCE" "$QUORATE_BIN" status &>/dev/null || die "the node did not start: $(cat "$WORK/node.log")"
admin=$("$QUORATE_BIN" token create admin --scope admin)
QUORATE_TOKEN=$(QUORATE_TOKEN=$admin "$QUORATE_BIN" token create shop --scope ledger:write --scope cluster:read)
export QUORATE_TOKEN

for language in "$@"; do
  cd "$(mktemp --directory "$WORK/$language.XXXXXX")"
  "pay_in_$language"
  say "$language: the generated client has made all payments"
done
