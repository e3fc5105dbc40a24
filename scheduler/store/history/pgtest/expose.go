package pgtest

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// exposed replaces the paths of unpacked packages in a text with those of their copies. Root's cache is closed to the
// user that runs the server.
func (s *Server) exposed(text string) string {
	return testenv.Exposed(s.dir, text)
}

func (s *Server) exposeInstallation() error {
	home := filepath.Dir(s.bin)
	share := strings.Replace(home, "/usr/lib/postgresql/", "/usr/share/postgresql/", 1)
	return s.expose([]string{s.bin + "/initdb", s.bin + "/postgres"}, home+"/lib", share)
}

// Client returns a shell command that runs psql, for any user who may enter the directory of the server's socket.
func (s *Server) Client(t testing.TB) string {
	t.Helper()
	testenv.Require(t, s.expose([]string{s.bin + "/psql"}))
	return s.exposed(testenv.LibraryPath() + " " + s.bin + "/psql")
}

// expose copies unpacked programs with their libraries, and other files, to the server's directory.
func (s *Server) expose(programs []string, files ...string) error {
	s.exposeMu.Lock()
	defer s.exposeMu.Unlock()
	return testenv.Expose(s.dir, programs, files...)
}
