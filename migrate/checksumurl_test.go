package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChecksumURL_FollowsTheNameOfTheFile(t *testing.T) {
	t.Parallel()
	for uri, want := range map[string]string{
		"/get?file=a.tar.gz":     "/get?file=a.tar.gz.sha256",
		"/redirect?a=shop&e=jar": "/redirect?a=shop&e=jar.sha256",
		"/a.zip?name=b.zip":      "/a.zip.sha256?name=b.zip",
		"/a?token=x.y":           "/a.sha256?token=x.y",
	} {
		require.Equal(t, "https://store.test"+want, checksumURL("https://store.test"+uri))
	}
}
