import { LOSS_NOTICE } from "@mesh/protocol";
import type { Destination } from "./output.ts";

/** A destination that records whether it has received all that a run printed. */
export interface CheckedDestination extends Destination {
  readonly onIncomplete: () => void;
  /** What to do if a file or a pipe lacks something. A terminal shows that in place. */
  readonly helpIfIncomplete: () => string | undefined;
}

const IF_CUT =
  "output that must be complete is safer if the Job writes it to a volume claim or a host folder";
const IF_BINARY =
  "output is stored as UTF-8, and U+FFFD stands for a NUL or any other byte that is not text: " +
  "pipe it through base64 or iconv in the Job, or write it to a volume claim or a host folder";

export function checked({ print, isVerbatim }: Destination): CheckedDestination {
  let help: string | undefined;
  return {
    isVerbatim,
    print(text) {
      if (text.includes("\ufffd")) help = IF_BINARY;
      if (`\n${text}`.includes(`\n${LOSS_NOTICE}`)) help ??= IF_CUT;
      print(text);
    },
    onIncomplete() {
      help ??= IF_CUT;
    },
    helpIfIncomplete: () => (isVerbatim ? help : undefined),
  };
}
