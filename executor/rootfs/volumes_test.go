package rootfs

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCopyableDirs_StayWithinTheLimits(t *testing.T) {
	t.Parallel()
	volume := t.TempDir()
	for dir, files := range map[string]int{"large": 1, "many": maxCopiedFiles, "small": 2} {
		require.NoError(t, os.Mkdir(filepath.Join(volume, dir), 0o755))
		for i := range files {
			require.NoError(t, os.WriteFile(filepath.Join(volume, dir, fmt.Sprint(i)), nil, 0o644))
		}
	}
	require.NoError(t, os.Truncate(volume+"/large/0", maxCopiedBytes+1))
	require.Equal(t, []string{volume + "/small"}, copyableDirs(volume, volume))
	require.Empty(t, copyableDirs("/proc", volume), "on another mount")
}
