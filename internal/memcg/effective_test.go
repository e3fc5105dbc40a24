package memcg

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEffectiveLimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		files map[string]string
		want  uint64
	}{
		"no limit":         {map[string]string{"top/slice/unit/memory.max": "max\n"}, Unlimited},
		"its own":          {map[string]string{"top/slice/unit/memory.max": "5\n", "top/memory.max": "7\n"}, 5},
		"an ancestor's":    {map[string]string{"top/slice/unit/memory.max": "9\n", "top/memory.max": "7\n"}, 7},
		"no controller":    {map[string]string{"top/slice/memory.max": "7\n"}, 7},
		"throttled sooner": {map[string]string{"top/slice/memory.max": "7\n", "top/slice/memory.high": "6\n"}, 6},
		"above the mount":  {map[string]string{"memory.max": "7\n"}, Unlimited},
		"v1":               {map[string]string{"top/slice/unit/memory.stat": "hierarchical_memory_limit 8\n"}, 8},
		"v1 without a limit": {
			map[string]string{"top/slice/unit/memory.stat": "hierarchical_memory_limit 9223372036854771712\n"},
			Unlimited,
		},
	} {
		root := t.TempDir()
		for _, dir := range []string{"top", "top/slice", "top/slice/unit"} {
			require.NoError(t, os.Mkdir(filepath.Join(root, dir), 0o755))
			c.files[dir+"/cgroup.procs"] = ""
		}
		for file, text := range c.files {
			require.NoError(t, os.WriteFile(filepath.Join(root, file), []byte(text), 0o644))
		}
		require.Equal(t, c.want, EffectiveLimit(filepath.Join(root, "top/slice/unit")), name)
	}
}
