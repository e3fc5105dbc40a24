-- Additive: earlier versions ignore these tables.

-- The usage of all jobs in a minute, ten minutes, an hour or a day. The columns
-- are those of rollup.Header.
CREATE TABLE usage_buckets (
	k          INTEGER PRIMARY KEY,
	covered    INTEGER NOT NULL,
	first_at   INTEGER NOT NULL,
	through_at INTEGER NOT NULL,
	version    INTEGER NOT NULL,
	bytes      INTEGER NOT NULL
) STRICT;

-- The shards that are not empty. k is the bucket's key * 64 + the shard's number.
CREATE TABLE usage_shards (
	k    INTEGER PRIMARY KEY,
	body BLOB NOT NULL
) STRICT;
