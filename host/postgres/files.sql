CREATE TABLE store_file (
	key     bigint  PRIMARY KEY,          -- random, new for each attempt to write a file
	epoch   bigint  NOT NULL,             -- the last one that has written it, or changed named
	grp     integer NOT NULL,
	slices  integer NOT NULL,
	named   boolean NOT NULL DEFAULT false, -- by the manifest
	dropped boolean NOT NULL DEFAULT false, -- for good; its slices are being deleted
	id      bytea,                        -- epoch (8 bytes, big-endian) and 16 random bytes; null: not synced, or dropped
	UNIQUE (grp, id)
) WITH (fillfactor = 50);

CREATE TABLE store_slice (                -- a body of up to 8,116 bytes is in the page of its row
	key  bigint  NOT NULL,                -- of its file
	n    integer NOT NULL,
	sum  integer NOT NULL,                -- CRC-32C of the file's id, n (4 bytes, big-endian) and body
	body bytea   NOT NULL,
	PRIMARY KEY (key, n)
) WITH (toast_tuple_target = 8160, autovacuum_vacuum_scale_factor = 0.05);
ALTER TABLE store_slice ALTER body SET STORAGE EXTERNAL; -- it is compressed already

CREATE TABLE store_manifest (
	grp         integer  PRIMARY KEY,
	serial      bigint   NOT NULL,        -- only grows
	files       bytea[]  NOT NULL,        -- ids
	slices      bigint[] NOT NULL,        -- of each file
	bytes       bigint[] NOT NULL,        -- of each file
	checkpoints bigint[] NOT NULL,        -- partition, start, end and frame of each
	body        bytea    NOT NULL,
	sum         integer  NOT NULL         -- CRC-32C of grp and the columns from files on
);
