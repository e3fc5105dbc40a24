package urlexpiry

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOf(t *testing.T) {
	for query, want := range map[string]string{
		"X-Amz-Date=20300101T000000Z&X-Amz-Expires=30&X-Amz-Signature=x": "2030-01-01T00:00:30Z",
		"x-goog-date=20300101T000000Z&x-goog-expires=3600":               "2030-01-01T01:00:00Z",
		"Expires=1893456000&Signature=x":                                 "2030-01-01T00:00:00Z",
		"temp_url_expires=1893456000&temp_url_sig=x":                     "2030-01-01T00:00:00Z",
		"se=2030-01-01T02%3A00%3A00Z&sig=x":                              "2030-01-01T02:00:00Z",
		"se=2030-01-02&sig=x":                                            "2030-01-02T00:00:00Z",
		"expires=1893456000":                                             "",
		"X-Amz-Date=soon&X-Amz-Expires=30":                               "",
		"sig=x":                                                          "",
	} {
		got := ""
		if at, ok := Of("https://store.test/a.pex?" + query); ok {
			got = at.Format(time.RFC3339)
		}
		require.Equal(t, want, got, query)
	}
}
