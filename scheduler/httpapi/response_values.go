package httpapi

import (
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// enumNames returns the values of an enumeration as users see them, such as running or in_progress.
func enumNames(values map[int32]string, prefix string) []string {
	list := make([]string, len(values))
	for n, name := range values {
		list[n] = strings.ToLower(strings.TrimPrefix(name, prefix))
	}
	return list
}

var (
	taskStates   = enumNames(record.TaskState_name, "TASK_STATE_")
	runStates    = enumNames(record.RunState_name, "RUN_STATE_")
	deployStates = enumNames(record.DeployState_name, "DEPLOY_STATE_")
	deployKinds  = append([]string{string(api.DeployOfSpec)}, enumNames(record.DeployKind_name, "DEPLOY_KIND_")[1:]...)
	phases       = enumNames(record.RolloutPhase_name, "ROLLOUT_PHASE_")
)

// enumName returns the name of a state, or "unknown" if only a newer version knows it.
func enumName(list []string, n int32) string {
	if n < 0 || int(n) >= len(list) {
		return "unknown"
	}
	return list[n]
}

func millis(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

func second(s int64) *time.Time { return record.OptionalTime(s * 1000) }

func resources(a placement.Amounts) api.Resources {
	return api.Resources{
		CPUs:   float64(a.CPUs) / 1000,
		Memory: fromMilliMiB(a.Memory),
		Disk:   fromMilliMiB(a.Disk),
		GPUs:   int(a.GPUs / 1000),
	}
}

// fromMilliMiB converts thousandths of a MiB, rounded to whole KiB.
func fromMilliMiB(thousandths int64) api.Bytes {
	return (placement.BytesOf(thousandths) + api.KiB/2) / api.KiB * api.KiB
}
