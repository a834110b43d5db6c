import { formatCount, type QueueJobPage } from "@mesh/views";
import { ExactTime } from "../components/kit.tsx";
import { countOf } from "../format/words.ts";

interface Props {
  readonly messages: QueueJobPage["unreadMessages"];
}

const SHOWN = 20;

export const UnreadPill = ({ messages }: Props) =>
  messages ? <span class="pill unread">{countOf(messages.length, "unread message")}</span> : null;

/** The messages that were sent to a Job, and that its handler has not received. */
export function UnreadMessages({ messages, isFinished }: Props & { readonly isFinished: boolean }) {
  if (messages === undefined) return null;
  const them = messages.length === 1 ? "this message" : "these messages";
  return (
    <section aria-label="Unread messages">
      <h2>Unread messages</h2>
      <ul class={isFinished ? "card job-items job-unread" : "card job-items"}>
        <li>
          {isFinished
            ? `The Job ended without receiving ${them}.`
            : `Its handler has not received ${them} yet.`}
        </li>
        {messages.slice(0, SHOWN).map(({ name, key, sentAt }, i) => (
          <li key={i} class="job-link">
            <strong>{name}</strong>
            {key !== undefined && <span>for the key "{key}"</span>}

            <span class="quiet job-moment">
              sent <ExactTime at={sentAt} />
            </span>
          </li>
        ))}
        {messages.length > SHOWN && (
          <li class="quiet">and {formatCount(messages.length - SHOWN)} more</li>
        )}
      </ul>
    </section>
  );
}
