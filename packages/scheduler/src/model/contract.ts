// A contract is a definition without its handler, for a process that only enqueues. Its schemas
// type the handler's context, `send`, `job` and `watch`.

import type { InputSchema, Snoozed, WorkContract, WorkDefinition } from "./handler.ts";
import type {
  BatchDefinition,
  BatchOptions,
  FailedJobContext,
  HandlerContext,
  ReceiveOptions,
  StoredCall,
} from "./handler-context.ts";
import type { Stored } from "./values.ts";

/**
 * Defines a kind of Job, with its types inferred from its schemas and its handler.
 *
 * Without `handler` or `batch` it returns a contract. A scheduler that has only that validates and
 * enqueues its Jobs, and never runs them. A worker adds the handler to a copy.
 *
 * @example
 * const refund = defineWork({ input: z.object({ invoiceId: z.number() }) });
 * const work = { refund: defineWork({ ...refund, handler: ({ input }) => pay(input.invoiceId) }) };
 */
export function defineWork<
  Input = unknown,
  Result = unknown,
  Given = Input,
  Keys extends keyof WorkDefinition | "batch" = "handler",
  ResultSchema extends WorkDefinition["result"] = WorkDefinition["result"],
  Progress extends WorkDefinition["progress"] = WorkDefinition["progress"],
  Messages extends WorkDefinition["messages"] = WorkDefinition["messages"],
  Stream extends WorkDefinition["stream"] = WorkDefinition["stream"],
>(
  definition: Omit<WorkDefinition<Input, Result, Given>, "handler" | "onFailed" | SchemaField> & {
    readonly [Key in Keys]?: unknown;
  } & {
    /** The schema of the result. */
    readonly result?: ResultSchema;
    /** The schema of what the handler passes to `progress`. */
    readonly progress?: Progress;
    /** The schema of what the handler passes to `emit`. */
    readonly stream?: Stream;
    /** The schema of each message that the handler can `receive`, by name. */
    readonly messages?: Messages;
    /** Runs at least once after a Job has failed for good: see `WorkDefinition`. */
    onFailed?(job: FailedJobContext<Given>): unknown;
  } & NoInfer<
      "handler" extends Keys ? { readonly handler: object; readonly batch?: undefined } : unknown
    > &
    Batching<
      ResultSchema,
      TypedContext<Input, ResultSchema, Progress, Messages, Stream>,
      Input,
      Result
    > &
    Handling<ResultSchema, TypedContext<Input, ResultSchema, Progress, Messages, Stream>, Result>,
): ("handler" extends Keys
  ? WorkDefinition<NoInfer<Input>, NoInfer<Result>, NoInfer<Given>>
  : "batch" extends Keys
    ? BatchDefinition<NoInfer<Input>, NoInfer<Result>, NoInfer<Given>>
    : WorkContract<NoInfer<Input>, NoInfer<Given>>) &
  NoInfer<Schemas<ResultSchema, Progress, Messages, Stream>> {
  const isDefinition = typeof definition !== "object" || hasHandler(Object(definition));
  return (isDefinition ? definition : { ...definition, "~contract": {} }) as never;
}

/** Whether `defineWork` made this, and it has got no handler since. */
export const isContract = (work: unknown): work is WorkContract =>
  typeof work === "object" && work !== null && "~contract" in work && !hasHandler(work);

const hasHandler = (work: object): boolean => "handler" in work || Object(work).batch !== undefined;

type SchemaField = "result" | "progress" | "messages" | "stream";

/** What a schema accepts. */
export type GivenTo<Schema> = Schema extends InputSchema<infer Given, unknown> ? Given : unknown;
/** What a schema returns. */
export type OutputOf<Schema> = Schema extends InputSchema<unknown, infer Output> ? Output : unknown;

/** `Then` if the schema says something about its values. */
type IfTyped<Schema, Then, Else> = unknown extends OutputOf<Schema> ? Else : Then;
type IfNamed<Messages, Then, Else> = undefined extends Messages
  ? Else
  : string extends keyof Messages
    ? Else
    : Then;

type Schemas<Result, Progress, Messages, Stream> = IfTyped<
  Result,
  { readonly result: Result },
  unknown
> &
  IfTyped<Progress, { readonly progress: Progress }, unknown> &
  IfTyped<Stream, { readonly stream: Stream }, unknown> &
  IfNamed<Messages, { readonly messages: Messages }, unknown>;

/** The compiler resolves this before it reads the handler, so a literal there keeps its type. */
type Handling<Schema, Context, Result> =
  unknown extends GivenTo<Schema>
    ? WithHandler<Context, Result>
    : WithHandler<Context, Returned<GivenTo<Schema>>>;

interface WithHandler<Context, Result> {
  /** Its return value is stored as the Job's result. */
  readonly handler?: (context: Context) => Result;
}

/** The second part of the context lets the compiler infer `Input` from an annotated handler. */
type Batching<Schema, Context, Input, Result> =
  unknown extends GivenTo<Schema>
    ? WithBatch<Omit<Context, StoredCall> & { readonly input: Input }, Result>
    : WithBatch<Omit<Context, StoredCall> & { readonly input: Input }, GivenTo<Schema>>;

interface WithBatch<Context, Result> {
  /** Instead of `handler`: a handler that gets many Jobs in one call. */
  readonly batch?: BatchOptions<Context, Result> | undefined;
}

type Returned<Value> = Value | Snoozed | PromiseLike<Value | Snoozed>;

type TypedContext<Input, Result, Progress, Messages, Stream> =
  unknown extends Schemas<Result, Progress, Messages, Stream>
    ? HandlerContext<Input>
    : Omit<HandlerContext<Input>, "progress" | "emit" | "receive"> &
        TypedProgress<Progress> &
        TypedEmit<Stream> &
        IfNamed<Messages, TypedReceive<Messages>, Pick<HandlerContext, "receive">>;

interface TypedProgress<Progress> {
  /** Publishes the output of the schema `progress`, and throws for a value that it refuses. */
  progress(this: void, value: GivenTo<Progress>): void;
}

interface TypedEmit<Stream> {
  /** Appends the output of the schema `stream` to the Job's stream, or rejects if it refuses. */
  emit(this: void, value: GivenTo<Stream>): Promise<void>;
}

interface TypedReceive<Messages> {
  /** The oldest unread message with this name, or `undefined` if none is sent in time. */
  readonly receive: <Name extends keyof Messages & string>(
    name: Name,
    options: ReceiveOptions,
  ) => Promise<OutputOf<Messages[Name]> | undefined>;
}

type Field<Work, Name extends SchemaField> = Work extends { readonly [Key in Name]: infer Value }
  ? Value
  : undefined;

/** The context of a contract's handler, for a function or method that is declared elsewhere. */
export type ContextOf<Work> = TypedContext<
  Work extends { readonly input?: infer Schema } ? OutputOf<NonNullable<Schema>> : unknown,
  Field<Work, "result">,
  Field<Work, "progress">,
  Field<Work, "messages">,
  Field<Work, "stream">
>;

/** The same for each Job that the handler of a batch gets. */
export type BatchContextOf<Work> = Omit<ContextOf<Work>, StoredCall>;

/** What is stored of the values of `progress`. */
export type ProgressOf<Work> = Stored<OutputOf<Field<Work, "progress">>>;

/** What is stored of the values of `emit`. */
export type StreamValueOf<Work> = Stored<OutputOf<Field<Work, "stream">>>;

/** The names of a definition's messages, or any name if it lists none. */
export type MessageName<Work> = string &
  IfNamed<Field<Work, "messages">, keyof Field<Work, "messages">, unknown>;

/** What `send` takes as the value of a message. */
export type MessageValue<Work, Name> = Name extends keyof Field<Work, "messages">
  ? GivenTo<Field<Work, "messages">[Name]>
  : unknown;
