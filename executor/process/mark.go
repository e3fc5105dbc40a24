package process

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Mark identifies the descendants of an executor, even after it was killed. A daemon may close its descriptors, start a
// session, and overwrite its environment, but it keeps its resource limits. So the mark is a value of RLIMIT_RTTIME, the
// microseconds that a real-time thread may run without blocking, which is too large to have an effect.
type Mark uint64

// NewMark returns the mark with a number.
func NewMark(number uint32) Mark {
	const years35 = 1 << 50
	return years35 + Mark(number)
}

// Set marks this process, and so those that it starts until unset is called.
func (m Mark) Set() (unset func(), err error) {
	var old unix.Rlimit
	if err = unix.Getrlimit(unix.RLIMIT_RTTIME, &old); err == nil {
		err = unix.Setrlimit(unix.RLIMIT_RTTIME, &unix.Rlimit{Cur: uint64(m), Max: old.Max})
	}
	if err != nil {
		return nil, fmt.Errorf("set RLIMIT_RTTIME: %w", err)
	}
	return func() { _ = unix.Setrlimit(unix.RLIMIT_RTTIME, &old) }, nil // the hard limit is unchanged
}

// Marked is a process with a mark.
type Marked struct {
	Pid  int
	Name string
}

func (p Marked) String() string { return fmt.Sprintf("%d (%s)", p.Pid, p.Name) }

// Find returns the other live processes with the mark. Any process can take it, so they must also belong to a user,
// unless that is root, whose processes may switch to others.
func (m Mark) Find(uid uint32) (all []Marked) {
	entries, _ := os.ReadDir("/proc") // without it, there is no way to wait
	buf := make([]byte, 4096)
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		limits := readStart(procDir(pid)+"/limits", buf)
		if firstWordAfter(limits, "\nMax realtime timeout") != strconv.FormatUint(uint64(m), 10) {
			continue
		}
		status, _ := os.ReadFile(procDir(pid) + "/status")
		isZombie := firstWordAfter(status, "\nState:") == "Z" && firstWordAfter(status, "\nThreads:") == "1"
		isOfUser := uid == 0 || firstWordAfter(status, "\nUid:") == strconv.FormatUint(uint64(uid), 10)
		if len(status) > 0 && !isZombie && isOfUser {
			all = append(all, Marked{pid, firstWordAfter(status, "Name:")})
		}
	}
	return all
}

// firstWordAfter returns the word that follows a label in the same line of a file in /proc, or "".
func firstWordAfter(file []byte, label string) string {
	_, rest, _ := bytes.Cut(file, []byte(label))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	for word := range strings.FieldsSeq(string(line)) {
		return word
	}
	return ""
}
