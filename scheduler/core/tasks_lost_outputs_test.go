package core

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// uploadingRun is a run with retries and outputs, whose command has ended.
type uploadingRun struct {
	*storageCluster
	subject *run
	task    *task
}

func newUploadingRun(t *testing.T, hasSucceeded bool) uploadingRun {
	c := parallelCluster(t, 1)
	c.cfg.Upload = &api.Upload{}
	c.failOver()
	c.must(c.put("batch", toy, 1, `"outputs":["report.txt"],"retries":3`))
	c.must(StartRuns{Job: toy, Runs: []NewRun{{}}})
	r := c.core.jobByKey[toy].runs.first
	u := uploadingRun{c, r, r.task}
	u.report(MesosRunning, "", api.Report{Phase: api.PhaseRun, Exited: true,
		Outcome: &api.ReportedOutcome{Succeeded: hasSucceeded, Message: "exited"}})
	return u
}

func (u uploadingRun) report(state MesosState, message string, r api.Report) {
	u.play(Update{Task: u.task.rec.Id, Agent: u.task.rec.Agent, State: state, Source: SourceExecutor,
		Message: message, UUID: []byte(r.Phase), Report: &r})
}

// interrupt sends an update of Mesos's own.
func (u uploadingRun) interrupt(state MesosState, reason string) {
	u.play(Update{Task: u.task.rec.Id, Agent: u.task.rec.Agent, State: state, Source: SourceAgent, Reason: reason,
		UUID: []byte(reason)})
}

// reconcile sends the master's word that the task has finished, which has no report.
func (u uploadingRun) reconcile() {
	u.play(Update{Task: u.task.rec.Id, Agent: u.task.rec.Agent, State: MesosFinished, Source: SourceMaster,
		Reason: "RECONCILIATION"})
}

func TestLostOutputs_FailTheRunWithoutARetry(t *testing.T) {
	lost := api.Report{Phase: api.PhaseEnd, Exited: true, Outputs: 1, NoOutputs: 1}
	for name, end := range map[string]func(uploadingRun){
		"the upload fails": func(u uploadingRun) { u.report(MesosFinished, "", lost) },
		"a drain ends the upload": func(u uploadingRun) {
			u.intercept = func(Call) {}
			u.submit(HoldAgents{Hosts: []string{u.task.rec.Host}, Drain: true, DrainTimeout: 1000})
			u.run(2)
			u.report(MesosFinished, "", lost)
		},
		"the task is killed":  func(u uploadingRun) { u.submit(KillTask{Task: u.task.rec.Id}) },
		"the executor dies":   func(u uploadingRun) { u.interrupt(MesosFailed, "EXECUTOR_TERMINATED") },
		"the disk is full":    func(u uploadingRun) { u.interrupt(MesosFailed, reasonDisk) },
		"the memory runs out": func(u uploadingRun) { u.interrupt(MesosFailed, reasonMemory) },
		"the agent fails":     func(u uploadingRun) { u.interrupt(MesosFailed, "IO_SWITCHBOARD_EXITED") },
		"the agent is gone":   func(u uploadingRun) { u.interrupt(MesosGoneByOperator, "AGENT_REMOVED_BY_OPERATOR") },
		"the report is overtaken": func(u uploadingRun) {
			u.reconcile()
			u.report(MesosFinished, "", lost)
		},
		"the report never arrives": func(u uploadingRun) {
			u.reconcile()
			u.now += resultWait
			u.reconcile()
		},
	} {
		t.Run(name, func(t *testing.T) {
			u := newUploadingRun(t, true)
			end(u)
			require.Equal(t, runFailed, u.subject.rec.State)
			require.Contains(t, u.subject.rec.Reason, "outputs were lost, although the command succeeded: ")
			require.EqualValues(t, 1, u.subject.rec.Attempts)
			require.True(t, u.task.hasLostOutputs())
			require.Equal(t, noFault, u.task.rec.Fault, "the agent is not to blame")
		})
	}
}

func TestLostOutputs_ARunSucceedsOnceItsUploadIsConfirmed(t *testing.T) {
	u := newUploadingRun(t, true)
	u.reconcile()
	require.Equal(t, runActive, u.subject.rec.State)
	u.report(MesosFinished, "the log was not uploaded", api.Report{Phase: api.PhaseEnd, Exited: true})
	require.Equal(t, runSucceeded, u.subject.rec.State, "no file has matched, and logs do not count")
}

func TestLostOutputs_AFailedCommandKeepsItsReasonAndItsRetries(t *testing.T) {
	u := newUploadingRun(t, false)
	u.report(MesosFailed, "exited with status 3", api.Report{Phase: api.PhaseEnd, Exited: true, ExitCode: 3,
		NoOutputs: 1})
	require.False(t, u.task.hasLostOutputs())
	require.Equal(t, "exited with status 3", u.task.rec.Message)
	require.EqualValues(t, 2, u.subject.rec.Attempts)
}
