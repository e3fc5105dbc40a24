package artifact

import (
	"errors"
	"log"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// An artifact that does not fit on the cache's disk bypasses the cache for bypassTime. Otherwise, each of its tasks
// would evict all other artifacts, and download it three times.
const (
	fullSuffix = ".full"
	bypassTime = 10 * time.Minute
)

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// isCacheFull is like isDiskFull, but only for the cache's own disk.
func isCacheFull(err error) bool { return isDiskFull(err) && errors.As(err, new(*cacheError)) }

// withRoom calls add, which writes an artifact to the cache. If the disk is full, it evicts the others and retries.
func (c *Cache) withRoom(name string, add func() error) error {
	if c.isBypassed(name) {
		return &cacheError{errors.New("the artifact does not fit on its disk")}
	}
	err := add()
	if isCacheFull(err) {
		c.makeRoom()
		err = add()
	}
	if isCacheFull(err) {
		_ = os.WriteFile(filepath.Join(c.dir, name+fullSuffix), nil, 0o600) // only saves time
	}
	return err
}

func (c *Cache) makeRoom() {
	log.Print("artifact cache: the disk is full; evicting everything that no task uses")
	if err := c.evictUnused(); err != nil {
		log.Printf("artifact cache: %v", err)
	}
}

func (c *Cache) isBypassed(name string) bool {
	info, err := os.Stat(filepath.Join(c.dir, name+fullSuffix))
	return err == nil && time.Since(info.ModTime()).Abs() < bypassTime
}
