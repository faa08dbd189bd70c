package outbox

// Schema has the statements that create the tables of all outboxes in a database. Add it to your migrations. It
// changes nothing if the tables exist.
//
// Writers set topic, key and value, and may set headers. The server sets the other columns.
var Schema = `CREATE TABLE IF NOT EXISTS holdfast_outbox (
    id         bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    topic      text NOT NULL,
    key        text NOT NULL,
    value      text CHECK (octet_length(value) <= 1048576),
    headers    jsonb CHECK (jsonb_typeof(headers) = 'object'),
    created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    position   bigint,
    mark       bigint,
    passed_at  timestamptz,
    copy_of    bigint
);
CREATE INDEX IF NOT EXISTS holdfast_outbox_order ON holdfast_outbox (topic, position, id);
CREATE INDEX IF NOT EXISTS holdfast_outbox_passed ON holdfast_outbox (topic, passed_at) WHERE passed_at IS NOT NULL;
CREATE INDEX IF NOT EXISTS holdfast_outbox_copies ON holdfast_outbox (copy_of) WHERE copy_of IS NOT NULL;
CREATE TABLE IF NOT EXISTS holdfast_outbox_topics (
    topic            text PRIMARY KEY,
    id               text NOT NULL DEFAULT gen_random_uuid(),
    source           text,
    next_position    bigint NOT NULL,
    last_mark        bigint NOT NULL DEFAULT 0,
    checked_position bigint NOT NULL DEFAULT 0,
    passed_position  bigint NOT NULL DEFAULT 0,
    deleted_position bigint,
    deleted_mark     bigint
);
`
