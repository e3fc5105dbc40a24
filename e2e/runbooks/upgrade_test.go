package runbooks

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// TestUpgrade starts the workload on the last release, so its service and its watcher run that version throughout.
func TestUpgrade(t *testing.T) {
	testtier.Require(t, testtier.All)
	released, err := program.LastRelease("../..", filepath.Join(e2e.Built.Dir, program.UniqueName("release")))
	require.NoError(t, err)
	startWorkload(t, setup{perigee: released}).undergo([]procedure{
		{"upgrade", upgrade, losesNothing, testtier.All},
		{"step-down", stepDown, losesNothing, testtier.All},
	})
}

// upgrade installs this version on one machine at a time, the leader last.
func upgrade(w *workload) {
	w.must("touch restore.end") // `volume exec` ends if the scheduler that it is connected to restarts
	w.await("grep whole db-starts")
	w.must("rm -f perigee.backup")
	w.follow("perigee state backup perigee.backup")
	// NOTE is the last column, and - is an empty one.
	allWithoutNote := fmt.Sprintf("test $(%s | grep -c '^https.* -$') = %d",
		w.documented("perigee scheduler list"), len(w.schedulers))
	for _, s := range append(w.standbys(), w.leader()) {
		w.stop(s.Process)
		s.perigee = e2e.Built.Perigee
		w.start(s)
		w.await(allWithoutNote)
		w.checkRouting()
	}
}
