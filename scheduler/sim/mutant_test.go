package sim

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// mutantCase is a mutant with the features that expose it, and a part of the failure's message, if that matters.
// Any change of core may change what a seed does, so choose features with which many seeds detect the mutant.
type mutantCase struct {
	mutant   Mutant
	seed     uint64 // the first that detects it
	features string
	message  string
}

const (
	leaderFaults  = "services batches scheduler-faults journal-faults master-faults"
	clusterFaults = "services batches kills scheduler-faults master-faults agent-faults mesos-drains lost-messages"
	runFaults     = "crons batches failing-tasks scheduler-faults clock-faults"
	sizedRuns     = "batches run-resources scheduler-faults"
	deploys       = "services steering health delays failing-tasks lulls"
	workflows     = "workflows scheduler-faults lulls"
)

var mutantCases = []mutantCase{
	{MutantCallEarly, 1, leaderFaults, ""},
	{MutantAcknowledge, 1, leaderFaults, ""},
	{MutantReplyEarly, 1, leaderFaults, ""},
	{MutantForgetReplies, 1, leaderFaults, ""},
	{MutantForgetEntry, 1, leaderFaults, ""},
	{MutantNoFence, 1, leaderFaults, ""},
	{MutantSubscribe, 1, leaderFaults, ""},
	{MutantDeadline, 2, leaderFaults, ""},
	{MutantStaleMemory, 1, leaderFaults, ""},
	{MutantReuseIDs, 1, leaderFaults, ""},
	{MutantNewFramework, 1, leaderFaults, ""},
	{MutantBlindRetry, 1, leaderFaults, ""},
	{MutantReleaseUnknown, 1, leaderFaults, ""},
	{MutantAckUnwritten, 1, clusterFaults, ""},
	{MutantRelaunch, 9, clusterFaults, ""},
	{MutantForgetStrays, 6, clusterFaults, ""},
	{MutantNoKillRetry, 2, clusterFaults, ""},
	{MutantNoReconcile, 2, clusterFaults, ""},
	{MutantNeverAck, 1, clusterFaults, ""},
	{MutantHoard, 1, clusterFaults, ""},
	{MutantStaleList, 2, "agent-faults master-faults lost-agents lost-messages", ""},
	{MutantOmitRecovered, 1, clusterFaults, ""},
	{MutantForgetAgents, 1, clusterFaults, ""},
	{MutantCronLate, 1, runFaults, ""},
	{MutantCronBack, 1, runFaults, ""},
	{MutantCronEarly, 2, "crons clock-faults prompt-leader", ""},
	{MutantCronPassed, 1, runFaults, ""},
	{MutantForgetFailures, 6, runFaults, ""},
	{MutantForgetRunSize, 1, sizedRuns, "a run keeps its size"},
	{MutantForgetTaskSize, 1, sizedRuns, "a launch has exactly the size of its run"},
	{MutantHistoryAhead, 1, runFaults, ""},
	{MutantEventOrder, 1, runFaults, ""},
	{MutantNoDrain, 1, deploys, ""},
	{MutantReadyEarly, 1, deploys, ""},
	{MutantStopEarly, 1, deploys, ""},
	{MutantNoRollback, 1, deploys, ""},
	{MutantNoRestoreGrace, 4, "services scaling kills prompt-leader restore",
		"which the restored backup does not know"},
	{MutantForgetApart, 9, "services volumes apart scheduler-faults lulls", "placement rules hold for a volume"},
	{MutantForgetConstraints, 35, "services constraints stop-first scheduler-faults lulls",
		"without a possible replacement"},
	{MutantActivateArea, 1, "services batches holds lulls", "a held machine gets no task"},
	{MutantForgetDedications, 1, "services batches dedications scheduler-faults lulls", "dedicated"},
	{MutantNoSuppress, 1, "services roles lulls", "a role without demand is suppressed"},
	{MutantHideNeighbors, 6, "holds neighbors services lulls", "a drain warns of other frameworks"},
	{MutantForgetChildRuns, 1, workflows, "each task of an interval succeeds at most once"},
	{MutantForgetNeeds, 1, workflows, "no task starts before what it needs"},
	{MutantNoReason, 1, workflows, "every run ends with a reason"},
	{MutantForgetAfter, 1, workflows, "a workflow waits for other jobs"},
	{MutantForgetLimits, 1, workflows, "limits are respected"},
	{MutantForgetPools, 1, workflows, "pools are respected"},
	{MutantForgetMaxParallel, 1, workflows, "runs wait for their turn"},
	{MutantForgetMarks, 1, workflows, "a settled task stays so"},
	{MutantWrongOutcomes, 2, workflows, "the next leader continues where this one was"},
	{MutantNewDefinition, 1, workflows, "a run keeps its definition"},
}

// firstFailure returns the failure of the first seed that detects the mutant, nil if none of 300 does.
func (m mutantCase) firstFailure() *Failure {
	opts := Options{Agents: 5, Steps: 1500, Mutant: m.mutant}
	for _, name := range strings.Fields(m.features) {
		opts.Features = append(opts.Features, Feature(name))
	}
	if m.mutant == MutantNoRestoreGrace {
		opts.Steps = 300 // longer runs hardly ever detect it
	}
	for n := range uint64(300) {
		opts.Seed = m.seed + n
		if f, ok := errors.AsType[*Failure](Run(opts)); ok && strings.Contains(f.Message, m.message) {
			return f
		}
	}
	return nil
}

// TestMutants breaks the schedulers on purpose, and checks that a seed detects it.
func TestMutants(t *testing.T) {
	for _, m := range mutantCases {
		t.Run(string(m.mutant), func(t *testing.T) {
			t.Parallel()
			f := m.firstFailure()
			require.NotNil(t, f, "no seed detects it")
			if f.Options.Seed != m.seed {
				t.Logf("to save time, set the seed of %q to %d", m.mutant, f.Options.Seed)
			}
		})
	}
}
