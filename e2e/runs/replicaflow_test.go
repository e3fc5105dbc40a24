package runs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// replicaWorkflow creates a replica, which is a directory, exports three regions into it, and publishes whatever it
// finds there. drop knows the replica only from the value that create writes.
const replicaWorkflow = `
job: JOB
kind: workflow
defaults: {resources: {cpus: 0.05, memory: 32MiB}, env: {DIR: DIRECTORY}}
tasks:
  prepare:
    command: sh $DIR/gate prepare
  create:
    needs: [prepare]
    command: |
      replica=$DIR/replicas/$PERIGEE_WORKFLOW_RUN
      ls $DIR/replicas | grep -vx $PERIGEE_WORKFLOW_RUN >> $DIR/faults
      echo replica=$replica >> $PERIGEE_VALUES
      mkdir -p -m 777 $replica
      sh $DIR/gate create
  export:
    each: [emea, apac, amer]
    parameters: {replica: {from: create.replica}}
    command: |
      [ $PARAM_ITEM != apac ] || sh $DIR/gate export || exit 1
      echo $PARAM_ITEM > $PARAM_REPLICA/$PARAM_ITEM || echo "export lost its replica" >> $DIR/faults
  publish:
    needs: [export]
    parameters: {replica: {from: create.replica}}
    command: cat $PARAM_REPLICA/* > $DIR/published/${PERIGEE_WORKFLOW_RERUN:-$PERIGEE_WORKFLOW_RUN}; true
  drop:
    undoes: [create]
    parameters: {replica: {from: create.replica}}
    command: |
      sh $DIR/gate drop || exit 1
      [ -z "$PARAM_REPLICA" ] || rm -rf $PARAM_REPLICA
      echo $PERIGEE_WORKFLOW_OUTCOME $PERIGEE_FAILED_TASKS >> $DIR/outcomes
`

// gateScript holds a task while the test wants it to run, and then lets it fail if the test wants that.
const gateScript = `
echo $PERIGEE_TASK > $DIR/reached-$1
while [ -e $DIR/hold-$1 ]; do sleep 0.2; done
[ ! -e $DIR/fail-$1 ]
`

// replicaFlow is a deployed replicaWorkflow whose first run is held in one task.
type replicaFlow struct {
	*e2e.World
	job, dir string
	held     string // name of the task
	first    string // ID of the run
}

// startReplicaFlow deploys the workflow with more fields, and starts a run.
func startReplicaFlow(w *e2e.World, name, held, fields string) *replicaFlow {
	w.Helper()
	dir, err := os.MkdirTemp("", "perigee-replicas-")
	require.NoError(w, err)
	w.Cleanup(func() { os.RemoveAll(dir) })
	f := &replicaFlow{World: w, job: w.JobName(name), dir: dir, held: held}
	for _, sub := range []string{".", "replicas", "published"} {
		require.NoError(w, os.MkdirAll(f.path(sub), 0o777))
		require.NoError(w, os.Chmod(f.path(sub), 0o777)) // tasks of any user write to it
	}
	f.write("gate", gateScript)
	f.write("hold-"+held, "")
	f.deploy(fields)
	f.Must("run", f.job)
	f.first = f.runs()[0].ID
	return f
}

func (f *replicaFlow) deploy(fields string) {
	f.Helper()
	text := strings.Replace(replicaWorkflow, "DIRECTORY", f.dir, 1) + fields
	f.Must("deploy", f.JobFile(filepath.Base(f.job), text))
}

func (f *replicaFlow) path(name string) string { return filepath.Join(f.dir, name) }

func (f *replicaFlow) write(name, text string) {
	require.NoError(f, os.WriteFile(f.path(name), []byte(text), 0o644))
}

// read returns the text of a file that tasks write, "" if there is none.
func (f *replicaFlow) read(name string) string {
	text, err := os.ReadFile(f.path(name))
	if !os.IsNotExist(err) {
		require.NoError(f, err)
	}
	return strings.TrimSpace(string(text))
}

// heldTask returns the ID of the last Mesos task that has reached the gate, "" if none has.
func (f *replicaFlow) heldTask() string { return f.read("reached-" + f.held) }

func (f *replicaFlow) awaitHeld() {
	f.Helper()
	f.Await(f.job, f.held+" runs", func() bool { return f.heldTask() != "" })
}

func (f *replicaFlow) release() { require.NoError(f, os.RemoveAll(f.path("hold-"+f.held))) }

func (f *replicaFlow) runs() []api.WorkflowRun {
	page, err := f.WorkflowRuns(f.Ctx, f.job, "", 0)
	require.NoError(f, err)
	return page.Items
}

func (f *replicaFlow) firstRun() *api.WorkflowRun {
	r, err := f.WorkflowRun(f.Ctx, f.job, f.first)
	require.NoError(f, err)
	return r
}

func (f *replicaFlow) awaitFirstEnd() *api.WorkflowRun {
	f.Helper()
	f.Await(f.job, "the first run ends", func() bool { return f.firstRun().EndedAt != nil })
	return f.firstRun()
}

func (f *replicaFlow) awaitIdle() {
	f.Helper()
	f.Await(f.job, "all runs end", func() bool {
		j := f.GetJob(f.job)
		return j.ActiveRuns+j.WaitingRuns == 0
	})
}

func (f *replicaFlow) replicas() []os.DirEntry {
	entries, err := os.ReadDir(f.path("replicas"))
	require.NoError(f, err)
	return entries
}

// requireCleanAndComplete checks that no replica remains, and that there are successes, each with all regions.
func (f *replicaFlow) requireCleanAndComplete() {
	f.Helper()
	f.awaitIdle()
	require.Empty(f, f.replicas(), f.job)
	require.Empty(f, f.read("faults"), f.job)
	successes := 0
	for _, r := range f.runs() {
		if r.State != "succeeded" {
			continue
		}
		successes++
		publisher := r.ID
		for _, t := range r.Tasks {
			if t.Name == "publish" && t.Earlier != "" {
				publisher = t.Earlier
			}
		}
		require.Equal(f, "amer\napac\nemea", f.read("published/"+publisher), "%s/%s", f.job, r.ID)
	}
	require.NotZero(f, successes, f.job)
	require.Empty(f, f.GetJob(f.job).Attention, f.job)
}

// heldTasks are the states in which a disturbance meets a run: before, during and after the life of its replica.
var heldTasks = []string{"prepare", "create", "export", "drop"}

// inEachState runs a parallel subtest for each of heldTasks.
func inEachState(t *testing.T, test func(w *e2e.World, held string)) {
	t.Parallel()
	for _, held := range heldTasks {
		t.Run(held, func(t *testing.T) { test(e2e.Begin(t), held) })
	}
}

// holdInEachState returns a workflow for each of heldTasks, once all have reached their gates.
func holdInEachState(w *e2e.World) (flows []*replicaFlow) {
	for _, held := range heldTasks {
		flows = append(flows, startReplicaFlow(w, held, held, ""))
	}
	for _, f := range flows {
		f.awaitHeld()
	}
	return flows
}
