package process

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// logSegments gives each file of a log a second name that does not change on rotation: NAME.POSITION, where POSITION is
// the offset of its first byte in the whole log. Schedulers read logs through the agent, which does not report inodes,
// and these names let them resume at the right offset. The names are hard links and take no space.
type logSegments struct {
	dir            *os.Root
	srcDir, dstDir *os.File // descriptors of the directories
	links          []string // oldest first
	times          logTimes // times of the newest file
}

// moveTo sets the directories of later links.
func (s *logSegments) moveTo(dirs logDirs) error {
	srcDir, err := dirs.files.Open(".")
	if err != nil {
		return err
	}
	dstDir, err := dirs.segments.Open(".")
	if err != nil {
		srcDir.Close()
		return err
	}
	s.srcDir.Close()
	s.dstDir.Close()
	s.dir, s.srcDir, s.dstDir = dirs.segments, srcDir, dstDir
	return nil
}

// linkBack gives the file at a position its first name again, unless that is taken.
func (s *logSegments) linkBack(name string, position int64) error {
	err := unix.Linkat(int(s.dstDir.Fd()), segmentName(name, position), int(s.srcDir.Fd()), name, 0)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// isRepairable reports whether logFile.repair may succeed where a link has failed.
func isRepairable(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
}

// add links a new file of the log, and removes the oldest links beyond keep. If linking fails for good, it
// removes all links, because readers would take a gap for lost data.
func (s *logSegments) add(name string, position int64, keep int) error {
	s.times.close()
	link := segmentName(name, position)
	err := s.dir.Remove(link) // left by a file that stayed empty
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = unix.Linkat(int(s.srcDir.Fd()), name, int(s.dstDir.Fd()), link, 0)
	}
	if err != nil {
		if !isRepairable(err) {
			s.removeOldest(len(s.links))
		}
		return fmt.Errorf("link log %s to %s: %w", name, link, err)
	}
	if n := len(s.links); n == 0 || s.links[n-1] != link {
		s.links = append(s.links, link)
	}
	s.times = openLogTimes(s.dir, link+timesSuffix)
	s.removeOldest(len(s.links) - keep)
	return nil
}

// moveNewest gives the newest file another position, and discards its times.
func (s *logSegments) moveNewest(name string, position int64) error {
	newest := len(s.links) - 1
	link := segmentName(name, position)
	if err := s.dir.Rename(s.links[newest], link); err != nil {
		return err
	}
	s.times.close()
	_ = s.dir.Remove(s.links[newest] + timesSuffix) // or it is deleted with the sandbox
	s.times = openLogTimes(s.dir, link+timesSuffix)
	s.links[newest] = link
	return nil
}

func segmentName(name string, position int64) string { return fmt.Sprintf("%s.%d", name, position) }

func (s *logSegments) removeOldest(n int) {
	for ; n > 0; n-- {
		_ = s.dir.Remove(s.links[0]) // remaining files are deleted with the sandbox
		_ = s.dir.Remove(s.links[0] + timesSuffix)
		s.links = s.links[1:]
	}
}

func (s *logSegments) close() { s.times.close(); s.srcDir.Close(); s.dstDir.Close() }
