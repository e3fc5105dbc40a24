package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// Built has the programs and the PEX, built once for all tests.
var Built struct {
	Dir      string // accessible to all users, since tasks run as other users
	Perigee  string
	pex      string
	Examples string
}

// Main is the TestMain of a directory of tests. It builds the programs, runs the tests, and then calls cleanups and
// stops the shared clusters.
func Main(m *testing.M, cleanups ...func() error) { os.Exit(run(m, cleanups)) }

func run(m *testing.M, cleanups []func() error) int {
	http.DefaultClient.Timeout = Timeout
	_ = dockertest.CreateNetworks() // before any browser starts; the tests that need a network report the error
	dir, err := os.MkdirTemp("", "perigee-e2e-")
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err == nil {
		Built.Dir = dir
		err = build()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "e2e: cannot build what is tested:", err)
		return 1
	}
	code := m.Run()
	for _, cleanup := range append(cleanups, Shared.Close, SharedDocker.Close) {
		if err := cleanup(); err != nil {
			fmt.Fprintln(os.Stderr, "e2e: clean up:", err)
			code = max(code, 1)
		}
	}
	if code == 0 {
		os.RemoveAll(dir)
	} else {
		fmt.Fprintln(os.Stderr, "e2e: logs are in", dir)
	}
	return code
}

// build builds the programs and the PEX concurrently.
func build() error {
	root, err := filepath.Abs("../..")
	if err != nil {
		return err
	}
	Built.Examples = filepath.Join(root, "examples")
	Built.pex = filepath.Join(Built.Dir, "app.pex")
	var work sync.WaitGroup
	errs := make([]error, 2)
	work.Go(func() { Built.Perigee, errs[0] = program.Perigee(root, Built.Dir) })
	work.Go(func() {
		err := program.PEX(root, "e2e/testdata/app", "app.__main__", Built.pex)
		if !errors.Is(err, testenv.ErrMissing) { // the tests that need it are skipped
			errs[1] = err
		}
	})
	work.Wait()
	return errors.Join(errs...)
}
