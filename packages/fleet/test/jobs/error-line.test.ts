import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { errorLine } from "../../src/jobs/error-line.ts";

/** Both streams of a real program that failed. */
const recorded = (name: string): string =>
  readFileSync(new URL(`../fixtures/failures/${name}.txt`, import.meta.url), "utf8");

const UNREADABLE = "tar: ./p2.jpg: Cannot open: Permission denied";
const TAR_SUMMARY = "tar: Exiting with failure status due to previous errors";
const listing = (count: number): string => "./photos/a.jpg\n".repeat(count);

describe("the error line", () => {
  it.each([
    ["tar-unreadable", UNREADABLE],
    ["tar-gzip", UNREADABLE],
    ["tar-missing", "tar: /srv/nope: Cannot stat: No such file or directory"],
    ["tar-disk-full", "tar: /dev/full: Cannot write: No space left on device"],
    ["restic-password", "Fatal: wrong password or no key found"],
    ["restic-repository", "Fatal: unable to open config file: stat home/none/config: no such"],
    ["restic-unreadable", "error: open photos/p2.jpg: permission denied"],
    ["restic-missing", "Fatal: all target directories/files do not exist"],
    ["pg-dump", "pg_dump: error: connection to server on socket"],
    ["rsync-unreadable", 'failed to open "/srv/photos/p2.jpg": Permission denied (13)'],
    ["rsync-missing", 'change_dir "/srv/nope" failed: No such file or directory (2)'],
    ["curl", "curl: (22) The requested URL returned error: 503"],
    ["python", "json.decoder.JSONDecodeError: Expecting value"],
    ["python-chained", "KeyError: 'host'"],
    ["sh", "sh: 1: restik: not found"],
    ["bash", "bash: line 1: restik: command not found"],
    ["node-file", "Error: ENOENT: no such file or directory, open 'nope.json'"],
    ["node-throw", "Error: no rows to export"],
    ["node-fetch", "Error: connect ECONNREFUSED"],
    ["node-require", "Error: Cannot find module 'left'"],
  ])("of %s names the cause, whatever follows it", (name, cause) => {
    for (const after of ["", "cleaning up\n", "ERROR: backup failed\n", listing(3)]) {
      expect(errorLine(recorded(name) + after)).toContain(cause);
    }
  });

  it.each([
    ["nothing without output", " \n\n", undefined],
    ["the last line if none looks like an error", "start\n3 rows differ\n", "3 rows differ"],
    ["a summary if nothing says more", `${TAR_SUMMARY}\n./a.jpg`, TAR_SUMMARY],
    ["far back if a summary follows", `${UNREADABLE}\n${listing(900)}${TAR_SUMMARY}`, UNREADABLE],
    ["not an error that was survived", `error: retrying\n${listing(40)}too small`, "too small"],
    ["not a file's name", `${UNREADABLE}\n./error.log\n./a/error 2.txt\n./a failed`, UNREADABLE],
    [
      "not a notice of Mesh",
      "mesh: cannot enter the home of 7\ndone\nmesh: waiting for the x",
      "done",
    ],
    [
      "a shell's syntax error",
      "a.sh: line 2: syntax error near x\nbye",
      "a.sh: line 2: syntax error near x",
    ],
    ["not a warning", "warning: cannot set locale\ntoo small", "too small"],
    ["not a count of no errors", "errors: 0\n0 failed\ntoo small", "too small"],
    ["a complaint before a summary", "could not reach db\nbackup failed", "could not reach db"],
    ["a log record", "12:00:01 ERROR no rows\n12:00:02 INFO bye", "12:00:01 ERROR no rows"],
    ["a JSON record", '{"level":"error","msg":"x"}\nbye', '{"level":"error","msg":"x"}'],
    [
      "a failed step",
      "Error: upload failed\n    at f (a.js:1)\nNode.js v20",
      "Error: upload failed",
    ],
    [
      "the message above a caret",
      'ERROR:  no table "a"\nLINE 1: a\n        ^',
      'ERROR:  no table "a"',
    ],
    ["whole characters", `${"x".repeat(199)}😀`, `${"x".repeat(199)}…`],
  ])("is %s", (_, output, line) => {
    expect(errorLine(output)).toBe(line);
  });
});
