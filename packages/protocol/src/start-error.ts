/** Why a server or an agent cannot start, and how to fix it. Each has a subclass with its codes. */
export class BaseStartError<Code extends string> extends Error {
  readonly code: Code;
  readonly help: string;

  constructor(code: Code, message: string, help: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "StartError";
    this.code = code;
    this.help = help;
  }

  toJSON(): { name: string; code: string; message: string; help: string } {
    return { name: this.name, code: this.code, message: this.message, help: this.help };
  }
}
