package httpapi

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDiscoverer_CacheLimitCountsKeys(t *testing.T) {
	d := &discoverer{responses: map[string]*cachedResponse{}}
	query := strings.Repeat("x", maxResponseCacheBytes/16)
	for i := range 20 {
		_, err := d.response(query[i:], "etag", func() ([]byte, error) { return []byte("[]"), nil })
		require.NoError(t, err)
		require.LessOrEqual(t, len(d.responses), 16)
	}
}
