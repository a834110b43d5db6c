import { expect, it } from "vitest";
import { type Piece, plainPieces } from "../../src/jobs/output-pieces.ts";

const shown = (...pieces: readonly Partial<Piece>[]): readonly string[] =>
  plainPieces(pieces.map((piece, number) => ({ number, at: 0, text: "", ...piece }))).map(
    ({ text }) => text,
  );

it("shows the same text wherever the output is divided into chunks", () => {
  const text = "\x1b[32mOK\x1b[0m\r\n10%\r50%\r100%\nend";
  for (let at = 0; at <= text.length; at += 1) {
    const parts = [text.slice(0, at), text.slice(at, at + 3), text.slice(at + 3)];
    expect(shown(...parts.map((part) => ({ text: part }))).join("")).toBe("OK\n100%\nend");
  }
});

it("does not join a line across omitted or pending output", () => {
  const pending = { isPending: true, tail: "\x1b[1mlast" };
  expect(shown({ text: "10%" }, { text: "\r90%", cut: 5 }, pending)).toEqual([
    "10%",
    "90%",
    "last",
  ]);
});
