package zktest

import (
	"fmt"
	"os"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// Shared is one server for all tests of a package, because a JVM takes a second to start. The first call
// of Server starts it. The zero value is ready to use; call Close in TestMain.
type Shared struct {
	Options Options

	once   sync.Once
	dir    string
	server *Server
	err    error
	count  atomic.Int64
}

// Server returns the server. It skips the test if ZooKeeper is not installed.
func (s *Shared) Server(t testing.TB) *Server {
	t.Helper()
	s.once.Do(func() {
		s.dir, s.err = os.MkdirTemp("", "perigee-zookeeper-")
		if s.err == nil {
			s.server, s.err = Start(s.dir, s.Options)
		}
	})
	testenv.Require(t, s.err)
	return s.server
}

var nonAlphanumeric = regexp.MustCompile(`[^A-Za-z0-9]+`)

// Chroot returns a path that no other test uses. It shares no parent either, since the test that creates a znode sets
// its ACL.
func (s *Shared) Chroot(t testing.TB) string {
	return fmt.Sprintf("/%s-%d/perigee", nonAlphanumeric.ReplaceAllString(t.Name(), "-"), s.count.Add(1))
}

// Close stops the server.
func (s *Shared) Close() {
	if s.server != nil {
		s.server.Close()
	}
	if s.dir != "" {
		_ = os.RemoveAll(s.dir)
	}
}

// StartWith starts a server with Java system properties for one test. It skips the test if ZooKeeper is not installed.
func StartWith(t testing.TB, properties ...string) *Server {
	t.Helper()
	s, err := Start(t.TempDir(), Options{Properties: properties})
	testenv.Require(t, err)
	t.Cleanup(s.Close)
	return s
}
