// The rules for JavaScript and TypeScript. scripts/lint/lint.sh copies this file to the packages that it imports.

import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";
import typescript from "typescript-eslint";

export default defineConfig(
  js.configs.recommended,
  { languageOptions: { globals: globals.browser } },
  { ignores: ["src/http/console/**"], languageOptions: { globals: globals.node } },
  { files: ["**/*.{ts,mts,cts}"], extends: [typescript.configs.recommended] },
);
