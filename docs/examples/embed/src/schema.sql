CREATE TABLE orders (id text PRIMARY KEY, total int NOT NULL CHECK (total > 0));
CREATE TABLE mails (run text PRIMARY KEY); -- what the work leaves behind
CREATE TABLE reports (tenant text PRIMARY KEY, built_at timestamptz NOT NULL);
