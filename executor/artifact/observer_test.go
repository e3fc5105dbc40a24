package artifact

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCopyObserver_CoversCopiesButNoDownload(t *testing.T) {
	t.Parallel()
	for _, usesTree := range []bool{false, true} {
		s, f := serveArchive(t, regular("a")), fetcherOf(newCache(t, 1<<30))
		sandbox, _ := newSandbox(t)
		var err error
		sandbox.Manifest, err = NewManifest(sandbox.Root)
		require.NoError(t, err)
		isCovered := false
		ctx := WithCopyObserver(t.Context(), func() func() {
			require.EqualValues(t, 1, s.requests.Load())
			_, before := sandbox.Root.Stat("a")
			return func() {
				_, after := sandbox.Root.Stat("a")
				isCovered = os.IsNotExist(before) && after == nil
			}
		})
		if usesTree {
			_, err = f.Copy(ctx, s.Artifact, mustTree(t, f.Cache, s), sandbox)
		} else {
			err = f.Fetch(ctx, s.Artifact, sandbox)
		}
		require.NoError(t, err)
		require.True(t, isCovered)
	}
}
