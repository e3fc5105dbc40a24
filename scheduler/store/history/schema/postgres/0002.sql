-- Additive: earlier versions ignore these tables.

-- The usage of all jobs in a minute, ten minutes, an hour or a day. The columns
-- are those of rollup.Header.
CREATE TABLE usage_buckets (
	k          BIGINT PRIMARY KEY,
	covered    BIGINT NOT NULL,
	first_at   BIGINT NOT NULL,
	through_at BIGINT NOT NULL,
	version    BIGINT NOT NULL,
	bytes      BIGINT NOT NULL
);

-- The shards that are not empty. k is the bucket's key * 64 + the shard's number.
CREATE TABLE usage_shards (
	k    BIGINT PRIMARY KEY,
	body BYTEA NOT NULL
);
