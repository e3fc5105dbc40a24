package runbooks

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

func TestLocalJournal(t *testing.T) {
	testtier.Require(t, testtier.All)
	testenv.RequireMounts(t)
	startWorkload(t, setup{perigee: e2e.Built.Perigee, localJournal: true}).undergo([]procedure{
		{"disk-full", freeFullDisk, losesNothing, testtier.All},
		{"disk-broken", replaceBrokenDisk, losesConnections, testtier.All},
		{"back-up-stopped-scheduler", backUpJournal, losesConnections, testtier.All},
		{"journal-missing", putJournalBack, losesConnections, testtier.All},
		{"replace-machine", copyToNewMachine, losesConnections, testtier.All},
		{"run-as-root", restoreAsRoot, losesConnections, testtier.All},
	})
}

// failWrites makes the scheduler's writes to all files fail, including those that it has open, until repair is called.
func failWrites(w *workload) (repair func()) {
	pid := w.schedulers[0].Cmd.Process.Pid
	var before unix.Rlimit
	require.NoError(w, unix.Prlimit(pid, unix.RLIMIT_FSIZE, nil, &before))
	require.NoError(w, unix.Prlimit(pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: 0, Max: before.Max}, nil))
	const diskError = "file too large"
	w.await(w.documented("perigee scheduler list") + " | grep '" + diskError + "'")
	require.Contains(w, w.must("! perigee hold create bounces --reason drill 2>&1"), diskError)
	w.await("perigee status shop/test/web 2>&1 | grep 'cannot write its journal'")
	w.await("perigee endpoint list shop/test/web --template haproxy-servers | grep '^ *server '")
	return func() { require.NoError(w, unix.Prlimit(pid, unix.RLIMIT_FSIZE, &before, nil)) }
}

func freeFullDisk(w *workload) {
	repair := failWrites(w)
	repair()
}

func replaceBrokenDisk(w *workload) {
	failWrites(w)
	w.follow("perigee state backup now.backup")
	w.stopAll()
	w.replaceDisk()
	restore(w, "now.backup")
}

func (w *workload) replaceDisk() {
	w.must("rm -r lib; mkdir lib")
	w.isHistoryLost = true
}

func backUpJournal(w *workload) {
	w.stopAll()
	w.follow("runuser -u perigee -- perigee state backup --journal file:///var/lib/perigee/journal " +
		"/var/lib/perigee/now.backup")
	restore(w, "lib/now.backup")
}

// putJournalBack loses the history too, so that only Mesos knows the cluster.
func putJournalBack(w *workload) {
	w.stopAll()
	w.must("mv lib lib.away; mkdir lib")
	require.Contains(w, w.must("! perigee scheduler 2>&1"), w.documented("but this cluster has had one")+": Mesos has")
	require.Contains(w, w.must("! perigee doctor --no-agents"), w.documented("--new-cluster"))
	w.must("rmdir lib; mv lib.away lib")
	w.startAll()
}

// copyToNewMachine gives the scheduler another address.
func copyToNewMachine(w *workload) {
	old := w.schedulers[0]
	w.stopAll()
	w.schedulers = nil
	next := w.addScheduler()
	w.must("mv lib lib.old; cp -a lib.old lib; rm -r lib.old")
	w.must("sed -i s/" + next.name + ".db/" + old.name + ".db/ " + next.name + ".yaml")
	w.startAll()
	w.restartHAProxy()
}

// restoreAsRoot restores and starts the scheduler on a new disk without runuser. The service's user must own the files.
func restoreAsRoot(w *workload) {
	const serviceUser = 4242
	w.follow("perigee state backup now.backup")
	w.stopAll()
	w.replaceDisk()
	require.NoError(w, os.Chown(w.path("lib"), serviceUser, serviceUser))
	restore(w, "now.backup")
	w.stopAll()
	w.must("rm lib/perigee.backup")
	require.NoError(w, filepath.Walk(w.path("lib"), func(path string, info fs.FileInfo, err error) error {
		require.NoError(w, err)
		require.EqualValues(w, serviceUser, info.Sys().(*syscall.Stat_t).Uid, path)
		return nil
	}))
	w.startAll()
}
