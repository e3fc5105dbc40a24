package client

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTokenFile_MayComeFromWindows(t *testing.T) {
	t.Parallel()
	for _, content := range []string{"abc\n", "\ufeffabc\r\n", "\xff\xfea\x00b\x00c\x00\r\x00\n\x00"} {
		path, header := filepath.Join(t.TempDir(), "token"), http.Header{}
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		c, err := New("localhost", WithTokenFile(path))
		require.NoError(t, err)
		require.NoError(t, c.authorize(header))
		require.Equal(t, "Bearer abc", header.Get("Authorization"))
	}
}
