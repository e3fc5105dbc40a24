package runbooks

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// zkCli enters lines in a new session of zkCli.sh.
func (c *cluster) zkCli(lines ...string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), e2e.Timeout)
	defer cancel()
	require.NoError(c, c.ensemble[0].CLI(ctx, lines...))
}

func loseDiskOfOneServer(w *workload) {
	server := w.ensemble[0]
	server.Kill()
	data := filepath.Join(w.ensembleDir, "1", "version-2") // beside myid
	require.DirExists(w, data)
	require.NoError(w, os.RemoveAll(data))
	require.NoError(w, server.Restart())
	zktest.AwaitQuorum(w.T, w.ensemble...)
}

func deleteJournalPath(w *workload) {
	leader := w.leader()
	logIn := fmt.Sprintf(`addauth digest "perigee:%s"`, w.password)
	const deleteAll = "deleteall /perigee" // changes nothing if the leader appends meanwhile
	require.Eventually(w, func() bool {
		err := w.ensemble[0].CLI(w.Context(), logIn, deleteAll, deleteAll, deleteAll, "stat /perigee")
		return err != nil && strings.Contains(err.Error(), "Node does not exist: /perigee")
	}, recoveryTimeout, pollInterval, "the path is deleted")
	awaitNoLeader(w)
	w.await(w.documented("perigee scheduler list") + " | grep '" + w.documented("node does not exist") + "'")
	saveAndRestore(w, leader)
}

// saveAndRestore follows the runbook for lost data. It asks s for the list of schedulers.
func saveAndRestore(w *workload, s *scheduler) {
	list := w.documented("perigee scheduler list") + " --api " + s.url()
	newest := w.must(list + ` | grep ^https | sort -k 4n | awk 'END {print $1}'`)
	w.follow("perigee state backup now.backup", "--api", newest)
	w.stopAll()
	for _, server := range w.ensemble {
		server.Kill()
	}
	w.startEnsemble()
	restore(w, "now.backup")
}

func changeJournalPassword(w *workload) {
	addOld := w.documented(`addauth digest "perigee:the old password"`)
	addNew := w.documented(`addauth digest "perigee:the new password"`)
	setACL := w.documented("setAcl -R /perigee auth::cdrwa")
	w.stopAll()
	w.zkCli(addOld, addNew, setACL)
	w.zkCli(addNew, setACL)
	require.Contains(w, w.must("! perigee doctor --no-agents"), "correct journal.credentials", "the old one fails")
	w.password = "the new password"
	for _, s := range w.schedulers {
		w.configure(s)
	}
	w.startAll()
}

// loseZooKeeperData loses it while one standby lacks the last write.
func loseZooKeeperData(w *workload) {
	leader, stale := w.leader(), w.standbys()[0]
	for _, link := range stale.zookeeper {
		link.Cut(true)
	}
	w.must("sed s,/train,/last, train.yaml | perigee deploy - --api " + leader.url())
	for _, server := range w.ensemble {
		server.Kill()
	}
	awaitNoLeader(w)
	saveAndRestore(w, stale)
	w.await("perigee status shop/test/last")
}

func awaitNoLeader(w *workload) {
	for _, s := range w.schedulers {
		w.await("! " + isReady(s.url()))
	}
}

func loseQuorum(w *workload) {
	for _, server := range w.ensemble[1:] {
		server.Kill()
	}
	awaitNoLeader(w)
	w.await("perigee endpoint list shop/test/web --template haproxy-servers | grep '^ *server '")
	for _, server := range w.ensemble[1:] {
		require.NoError(w, server.Restart())
	}
	zktest.AwaitQuorum(w.T, w.ensemble...)
}

// restartZooKeeper restarts one server after the other, as after a full disk.
func restartZooKeeper(w *workload) {
	for _, server := range w.ensemble {
		server.Kill()
		require.NoError(w, server.Restart())
		zktest.AwaitQuorum(w.T, w.ensemble...)
	}
}
