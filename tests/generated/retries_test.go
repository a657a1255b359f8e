// The function post of the guide meets scripted responses, which a real cluster gives only by chance.

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

type reply struct {
	status      int
	media, body string
}

// Each body has a field that only a later version knows.
func problem(status int, code, outcome string, retryable bool, more string) reply {
	const form = `{"type": "/errors/x", "title": "", "detail": "", "instance": "", "request_id": "", "later": 1, %s
		"raft": {"node": 1, "leader": null, "term": "1", "index": "9"}, "status": %d, "code": %q, "outcome": %q, "retryable": %t}`
	return reply{status, "application/problem+json", fmt.Sprintf(form, more, status, code, outcome, retryable)}
}

var (
	exists = reply{200, "application/json",
		`{"id": "t", "result": "exists", "status": "later", "later": 1, "metadata": {}, "created_at": "", "created_index": "9"}`}
	hangUp    = reply{}
	proxyPage = reply{502, "text/html", "<h1>Bad Gateway</h1>"}
	emptyPage = reply{504, "text/html", ""}
	timedOut  = problem(504, "commit_timeout", "unknown", true, "")
	noLeader  = problem(503, "no_leader", "not_applied", true, "")
	expired   = problem(401, "unauthenticated", "not_applied", false, "")
	noFunds   = problem(422, "exceeds_credits", "not_applied", false, `"index": "9", "final": true,`)
	frozen    = problem(422, "account_frozen", "not_applied", false, `"index": "9",`)
	// The deadline passes during the pause after this reply.
	diskFull = problem(507, "disk_full", "not_applied", true, "")
)

// Ends the call as soon as the client has read a reply that asks for a long pause.
type impatient struct{ giveUp func() }

func (i impatient) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(request.WithContext(context.Background()))
	if err == nil && response.StatusCode == diskFull.status {
		i.giveUp()
	}
	return response, err
}

func TestRetries(t *testing.T) {
	for name, script := range map[string]struct {
		replies []reply
		wanted  error
	}{
		"a lost response is repeated":       {[]reply{hangUp, exists}, nil},
		"all transient errors are repeated": {[]reply{timedOut, noLeader, proxyPage, emptyPage, exists}, nil},
		"a first refusal is certain":        {[]reply{noLeader, expired}, errRefused},
		"a first freeze is certain":         {[]reply{frozen}, errRefused},
		"a final refusal settles":           {[]reply{timedOut, noFunds}, errRefused},
		"another refusal does not":          {[]reply{timedOut, noLeader, expired}, errUnknown},
		"an empty page leaves it open":      {[]reply{emptyPage, expired}, errUnknown},
		"a freeze does not settle":          {[]reply{hangUp, frozen}, errUnknown},
		"the deadline with an open attempt": {[]reply{timedOut, diskFull}, errUnknown},
		"the deadline without one":          {[]reply{noLeader, diskFull}, errUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			var lock sync.Mutex
			var bodies []string
			node := func(place int) string {
				server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
					lock.Lock()
					defer lock.Unlock()
					body, _ := io.ReadAll(request.Body)
					attempt := len(bodies)
					bodies = append(bodies, string(body))
					if attempt >= len(script.replies) || attempt%2 != place || bodies[0] != string(body) {
						t.Errorf("node %d must not get attempt %d: %s", place, attempt, body)
						send(w, exists)
					} else {
						send(w, script.replies[attempt])
					}
				}))
				t.Cleanup(server.Close)
				return server.URL
			}
			ctx, cancel := context.WithCancel(context.Background())
			defer cancel()
			c := connect([]string{node(0), node(1)}, "")
			for _, node := range c.nodes {
				node.GetConfig().HTTPClient = &http.Client{Transport: impatient{cancel}}
			}
			_, err := c.post(ctx, transfer("t", "a", "b", "1.00"))
			lock.Lock()
			defer lock.Unlock()
			if !errors.Is(err, script.wanted) || len(bodies) != len(script.replies) {
				t.Errorf("got %v after %d attempts", err, len(bodies))
			}
		})
	}
}

func send(w http.ResponseWriter, r reply) {
	if r == hangUp {
		panic(http.ErrAbortHandler)
	}
	w.Header().Set("Content-Type", r.media)
	w.Header().Set("Retry-After", "0")
	if r == diskFull {
		w.Header().Set("Retry-After", "3600")
	}
	w.WriteHeader(r.status)
	io.WriteString(w, r.body)
}
