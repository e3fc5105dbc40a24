package cachedir

import (
	"time"

	"golang.org/x/sys/unix"
)

const (
	// The cache leaves a share of its disk free, up to maxReserve bytes, whatever its configured size.
	reservePercent = 10
	maxReserve     = 1 << 30
	// minIdle is how long an entry must be unused before it is evicted for that. Without it, every run would download
	// its artifacts while other programs fill the disk.
	minIdle = 10 * time.Minute
)

// HasRoom reports whether a directory's file system has that many bytes available, or does not tell.
func HasRoom(dir string, bytes int64) bool {
	available, total := space(dir)
	return total == 0 || available >= bytes
}

// Available returns the bytes that a directory's file system has available, or 0 if it does not tell.
func Available(dir string) int64 {
	available, _ := space(dir)
	return available
}

// mustYieldSpace reports whether an entry of the cache in dir should be evicted because the disk is almost full.
func mustYieldSpace(dir string, lastUsed time.Time) bool {
	return IsAlmostFull(dir) && time.Since(lastUsed) > minIdle
}

// IsAlmostFull reports whether a directory's file system has less space available than the cache leaves free.
func IsAlmostFull(dir string) bool {
	available, total := space(dir)
	return available < min(total/100*reservePercent, maxReserve)
}

// space returns the bytes of a file system, or zeros if they are unknown.
func space(dir string) (available, total int64) {
	var stat unix.Statfs_t
	if unix.Statfs(dir, &stat) != nil {
		return 0, 0
	}
	return int64(stat.Bavail) * stat.Bsize, int64(stat.Blocks) * stat.Bsize
}
