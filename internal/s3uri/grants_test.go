package s3uri

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAuthorize(t *testing.T) {
	var grants Grants
	for team, prefix := range map[string]string{
		"shop": "s3://builds/shop/", "bank": "s3://builds/bank", "*": "s3://tools",
	} {
		g, err := NewGrant(team, prefix)
		require.NoError(t, err)
		grants = append(grants, g)
	}
	longest := strings.Repeat("a", maxKey)
	for uri, want := range map[string]Object{
		"s3://builds/shop/a.tgz":       {"builds", "shop/a.tgz"},
		"S3://builds/%73hop/ü +%3F..a": {"builds", "shop/ü +?..a"},
		"s3://tools/" + longest:        {"tools", longest},
	} {
		for _, spelling := range []string{uri, want.String()} {
			got, err := grants.Authorize("shop", spelling)
			require.NoError(t, err, spelling)
			require.Equal(t, want, got)
		}
		_, err := Grants(nil).Authorize("shop", uri)
		require.ErrorIs(t, err, ErrNotGranted)
	}
	for message, paths := range map[string]string{
		"not granted to team shop": "builds/bank/a builds/shop-admin/a builds/shop builds/Shop/a builds2/shop/a",
		"path segment":             "builds/shop/../bank/a builds/shop/%2e%2E/bank/a",
		"that is empty":            "builds/shop/..%20/a builds/shop//a tools/./a tools/a/",
		"escaped slash":            "builds/shop%2Fa builds/shop/..%2fbank/a",
		"read differently":         `builds/shop/%252e%252e/a tools/..\a tools/..;/a tools/a%00 tools/%c0%ae`,
		"a query":                  "tools/a?acl tools/a#b key:secret@tools/a",
		"not a path in a bucket":   "tools:9000/a /tools/a ../a tools/%zz",
		"names no object":          "tools tools/",
		"at most 1024":             "tools/a" + longest,
	} {
		for path := range strings.FieldsSeq(paths) {
			_, err := grants.Authorize("shop", "s3://"+path)
			require.ErrorContains(t, err, message, path)
		}
	}
}
