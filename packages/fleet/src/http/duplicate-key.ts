/** A map that is being read: its keys so far, and where in it the reader is. */
interface OpenMap {
  readonly keys: Set<string>;
  at: string;
}

/** A list that is being read, with the index the reader is at. */
interface OpenList {
  at: number;
}

/**
 * Returns the path of the first duplicate key, if any. `text` must be valid JSON, because only
 * strings and brackets are scanned. One pass without recursion, so depth does not matter.
 */
export function duplicateKey(text: string): readonly (string | number)[] | undefined {
  const open: (OpenMap | OpenList)[] = [];
  let wantsKey = false;
  for (let i = 0; i < text.length; i += 1) {
    const inside = open.at(-1);
    switch (text[i]) {
      case "{":
        open.push({ keys: new Set(), at: "" });
        wantsKey = true;
        break;
      case "[":
        open.push({ at: 0 });
        wantsKey = false;
        break;
      case "}":
      case "]":
        open.pop();
        wantsKey = false;
        break;
      case ",":
        if (inside !== undefined && !("keys" in inside)) inside.at += 1;
        wantsKey = inside !== undefined && "keys" in inside;
        break;
      case '"': {
        const end = endOfString(text, i);
        if (wantsKey && inside !== undefined && "keys" in inside) {
          const key = text.slice(i + 1, end);
          inside.at = key.includes("\\") ? (JSON.parse(`"${key}"`) as string) : key;
          if (inside.keys.has(inside.at)) return open.map(({ at }) => at);
          inside.keys.add(inside.at);
          wantsKey = false;
        }
        i = end;
      }
    }
  }
  return undefined;
}

/** Where the string that begins at `start` has its closing quote: the first that is not escaped. */
function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); ; end = text.indexOf('"', end + 1)) {
    let before = end;
    while (text[before - 1] === "\\") before -= 1;
    if ((end - before) % 2 === 0) return end;
  }
}
