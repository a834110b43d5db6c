import { vi } from "vitest";
import "./vitest-seed.ts";

// Test files share a process and its dependencies, but each evaluates our own modules afresh.
vi.resetModules();
