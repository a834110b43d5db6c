import { useEffect, useState } from "preact/hooks";

/** The present time. The component renders again every `everyMs`. */
export function useNow(everyMs = 5_000): number {
  const [now, set] = useState(Date.now());
  useEffect(() => {
    const timer = setInterval(() => set(Date.now()), everyMs);
    return () => clearInterval(timer);
  }, [everyMs]);
  return now;
}
