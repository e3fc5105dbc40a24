package runbooks

import (
	"fmt"
	"regexp"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// restartEnsemble runs a script while all servers are down.
func restartEnsemble(w *workload, script string) {
	for _, server := range w.ensemble {
		server.Kill()
	}
	w.must(script)
	for _, server := range w.ensemble {
		require.NoError(w, server.Restart())
	}
	zktest.AwaitQuorum(w.T, w.ensemble...)
}

// returnOlderZooKeeper brings ZooKeeper back from a copy that lacks a new service. It returns the service's task,
// and the address of the scheduler whose state the runbook says to save.
func returnOlderZooKeeper(w *workload, name string) (task, newest string) {
	restartEnsemble(w, fmt.Sprintf("rm -rf zookeeper.copy; cp -a %s zookeeper.copy", w.ensembleDir))
	w.write(name+".yaml", fmt.Sprintf(jobFile, name, w.dir, "kind: service\ncommand: exec sleep 10000"))
	w.await("perigee deploy " + name + ".yaml")
	task = w.await("perigee exec shop/test/" + name + "/0 -- printenv PERIGEE_TASK")
	restartEnsemble(w, fmt.Sprintf("rm -r %[1]s; mv zookeeper.copy %[1]s", w.ensembleDir))
	restartEnsemble(w, "true") // each election raises the zxid, until it has passed that of the schedulers

	var note string
	for _, s := range w.schedulers {
		note = w.await(w.documented("perigee scheduler list") + " --api " + s.url() +
			" | grep -F " + s.url() + " | grep '" + w.documented("the journal is older") + "'")
		w.await("perigee status shop/test/" + name + " --api " + s.url())
	}
	awaitNoLeader(w)
	w.await(hasEndpoint)
	require.Contains(w, w.must("! perigee doctor --no-agents"), "perigee state accept")
	require.True(w, w.runsInMesos(task))
	address := regexp.MustCompile("state backup --api ([^`]+)").FindStringSubmatch(note)
	require.NotNil(w, address, note)
	return task, address[1]
}

func (w *workload) runsInMesos(task string) bool {
	var response struct {
		GetTasks struct {
			Tasks []struct {
				ID struct{ Value string } `json:"task_id"`
			}
		} `json:"get_tasks"`
	}
	require.NoError(w, w.mesos.Operate(map[string]string{"type": "GET_TASKS"}, &response))
	for _, t := range response.GetTasks.Tasks {
		if t.ID.Value == task {
			return true
		}
	}
	return false
}

func restoreNewerState(w *workload) {
	task, newest := returnOlderZooKeeper(w, "kept")
	w.follow("perigee state backup now.backup", "--api", newest)
	w.stopAll()
	restore(w, "now.backup")
	require.Equal(w, task, w.await("perigee exec shop/test/kept/0 -- printenv PERIGEE_TASK"))
	w.must("perigee job remove shop/test/kept --yes")
}

func acceptOlderJournal(w *workload) {
	task, _ := returnOlderZooKeeper(w, "lost")
	w.follow("perigee state accept", "--yes", "--api", w.schedulers[0].url())
	require.Eventually(w, func() bool { return !w.runsInMesos(task) }, recoveryTimeout, pollInterval)
	w.await("perigee history event list --type scheduler.restored | grep accepting")
}
