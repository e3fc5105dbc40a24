package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestState_AdmitsTheJobsThatUseDedicatedAgents(t *testing.T) {
	const service, batch = `"kind":"service","command":"./serve"`, `"kind":"batch","command":"./dump"`
	task := func(state record.TaskState) records {
		return records{record.TaskKey("t1"): &record.Task{Id: "t1", Job: site, Deploy: 1, Agent: "a1", Memory: 1,
			State: state}}
	}
	for name, test := range map[string]struct {
		spec       string
		more       records
		isAdmitted bool
	}{
		"runs there":      {service, task(record.TaskState_TASK_STATE_RUNNING), true},
		"has left":        {service, task(record.TaskState_TASK_STATE_KILLED), false},
		"has a volume":    {service, records{record.VolumeKey(site, "v1"): &record.Volume{Job: site, Agent: "a1"}}, true},
		"selects it":      {batch + `,"constraints":["dedicated = analytics/ml"]`, records{}, true},
		"selects another": {batch + `,"constraints":["dedicated = db"]`, records{}, false},
		"avoids another":  {batch + `,"constraints":["dedicated != db"]`, records{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			test.more[record.AgentKey("a1")] = &record.Agent{Id: "a1", Attributes: []string{"dedicated", "analytics/ml"}}
			after := stateWith(test.spec, test.more).migrated(t)
			d, _ := after[record.DedicationKey("dedicated=analytics/ml")].(*record.Dedication)
			if test.isAdmitted {
				require.Equal(t, []string{"analytics/*/*", site}, d.GetJobs())
				require.Equal(t, []string{site}, d.GetEarlierJobs())
			} else {
				require.Nil(t, d)
			}
		})
	}
}
