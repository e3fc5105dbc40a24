package config_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
)

func TestArtifactBuckets_AreValidated(t *testing.T) {
	load := func(grants string, env ...string) error {
		_, _, err := config.LoadServer("", append(env, "PERIGEE_JOBS_ARTIFACT_BUCKETS="+grants), nil)
		return err
	}
	const valid, keys = "shop=s3://builds/shop, *=s3://tools", "PERIGEE_OUTPUTS_CREDENTIALS=/keys"
	require.NoError(t, load(valid, keys))
	require.ErrorContains(t, load(valid), "a bucket needs the file with its keys")
	require.ErrorContains(t, load(valid, keys, "PERIGEE_OUTPUTS_URL=https://example.com"), "is an HTTP server")
	require.ErrorContains(t, load(valid, keys, "PERIGEE_OUTPUTS_ENDPOINT=minio"), "not the URL of an S3 service")
	for grants, message := range map[string]string{
		"s3://builds": "does not begin with a team", "shop/prod/*=s3://builds": "does not begin with a team",
		"shop=builds": "s3://bucket/path", "shop=s3://builds/*": "has a pattern", "shop=s3://builds/a/..": "segment",
	} {
		require.ErrorContains(t, load(grants, keys), message)
	}
}
