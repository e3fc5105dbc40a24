package memcg

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// EffectiveLimit returns the most bytes that the cgroup in dir can use without being throttled or killed: the lowest
// limit of it and its ancestors, or Unlimited.
func EffectiveLimit(dir string) uint64 {
	limit := uint64(Unlimited)
	// Only cgroups v1 reveals the limits of ancestors that a container cannot see.
	stat, _ := os.ReadFile(filepath.Join(dir, "memory.stat"))
	if n, ok := field(stat, "hierarchical_memory_limit"); ok {
		return min(n, limit)
	}
	for ; dir != filepath.Dir(dir) && isCgroup(dir); dir = filepath.Dir(dir) {
		for _, file := range []string{v2.limit, "memory.high"} {
			text, _ := os.ReadFile(filepath.Join(dir, file)) // missing if the controller is off at this level
			if n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil {
				limit = min(limit, n)
			}
		}
	}
	return limit
}

func isCgroup(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "cgroup.procs"))
	return err == nil
}
