package model

import (
	"errors"
	"fmt"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// validateTask returns the reason why a task cannot be launched on the remaining resources of its
// offers. It performs the checks in Mesos's order. The task must have been prepared by allocateTask.
func validateTask(t *mesos.TaskInfo, f *framework, s *slave, remaining bag) error {
	if err := validateID(t.TaskID.Value); err != nil {
		return err
	}
	switch {
	case f.tasks.has(t.TaskID.Value):
		return errors.New("Task has duplicate ID: " + t.TaskID.Value)
	case f.unreachable.has(t.TaskID.Value):
		return errors.New("Task reuses the ID of an unreachable task: " + t.TaskID.Value)
	case t.AgentID.Value != s.id:
		return fmt.Errorf("Task uses invalid agent %s while agent %s is expected", t.AgentID.Value, s.id)
	case t.KillPolicy.GetGracePeriod().GetNanoseconds() < 0:
		return errors.New("Task's 'kill_policy.grace_period' must be non-negative")
	case t.MaxCompletionTime.GetNanoseconds() < 0:
		return errors.New("Task's `max_completion_time` must be non-negative")
	}
	if err := validateHealthCheck(t.HealthCheck); err != nil {
		return fmt.Errorf("Task uses invalid health check: %w", err)
	}
	if len(t.Resources) == 0 {
		return errors.New("Task uses no resources")
	}
	needed := bagOf(t.Resources, "")
	if err := validateGPUs(needed); err != nil {
		return fmt.Errorf("Task uses invalid resources: %w", err)
	}
	if err := validateSingleRole(needed); err != nil {
		return fmt.Errorf("Invalid task resources: %w", err)
	}
	if (t.Executor == nil) == (t.Command == nil) {
		return errors.New("Task should have at least one (but not both) of CommandInfo or ExecutorInfo present")
	}
	if e := t.Executor; e != nil {
		if err := validateExecutorInfo(e, f, s); err != nil {
			return err
		}
		if !s.executors.has(taskKey{f.id, e.ExecutorID.Value}) {
			needed = needed.add(bagOf(e.Resources, ""))
		}
	}
	if !remaining.contains(needed) {
		return fmt.Errorf("Total resources %v required by task and its executor is more than available %v",
			needed, remaining)
	}
	return nil
}

// validateGPUs rejects fractions of a GPU, as src/common/validation.cpp does.
func validateGPUs(resources bag) error {
	if resources.scalar("gpus")%1000 != 0 {
		return errors.New("Invalid 'gpus' resource: The 'gpus' resource must be an unsigned integer")
	}
	return nil
}

func validateSingleRole(resources bag) error {
	for i := range resources {
		if role, first := resources[i].role, resources[0].role; role != first {
			return fmt.Errorf("The resources have multiple allocation roles ('%s' and '%s') "+
				"but only one allocation role is allowed", role, first)
		}
	}
	return nil
}

func validateExecutorInfo(e *mesos.ExecutorInfo, f *framework, s *slave) error {
	switch {
	case e.Type == mesos.ExecutorInfo_DEFAULT && e.Command != nil:
		return errors.New("'ExecutorInfo.command' must not be set for 'DEFAULT' executor")
	case e.Type == mesos.ExecutorInfo_CUSTOM && e.Command == nil:
		return errors.New("'ExecutorInfo.command' must be set for 'CUSTOM' executor")
	}
	if err := validateID(e.ExecutorID.Value); err != nil {
		return err
	}
	switch {
	case e.ShutdownGracePeriod.GetNanoseconds() < 0:
		return errors.New("ExecutorInfo's 'shutdown_grace_period' must be non-negative")
	case e.FrameworkID.GetValue() != f.id:
		return fmt.Errorf("ExecutorInfo has an invalid FrameworkID (Actual: %s vs Expected: %s)",
			e.FrameworkID.GetValue(), f.id)
	}
	if existing := s.executors.get(taskKey{f.id, e.ExecutorID.Value}); existing != nil &&
		!sameExecutor(existing.info, e) {
		const line = "------------------------------------------------------------\n"
		return fmt.Errorf("ExecutorInfo is not compatible with existing ExecutorInfo with same ExecutorID.\n"+
			line+"Existing ExecutorInfo:\n%v\n"+line+"ExecutorInfo:\n%v\n"+line, existing.info, e)
	}
	switch {
	case e.Type == mesos.ExecutorInfo_DEFAULT:
		return errors.New("'ExecutorInfo.type' must be 'CUSTOM'")
	case e.Command == nil:
		return errors.New("'ExecutorInfo.command' must be set")
	}
	return validateDockerExecutor(e.Container)
}

// sameExecutor reports whether two tasks may share an executor. As in Mesos, it ignores labels, the grace
// period, and the order of resources.
func sameExecutor(x, y *mesos.ExecutorInfo) bool {
	a, b := bagOf(x.Resources, ""), bagOf(y.Resources, "")
	plain := func(e mesos.ExecutorInfo) *mesos.ExecutorInfo {
		e.Labels, e.ShutdownGracePeriod, e.Resources = nil, nil, nil
		return &e
	}
	return a.contains(b) && b.contains(a) && plain(*x).Equal(plain(*y))
}

func validateHealthCheck(h *mesos.HealthCheck) error {
	if h == nil {
		return nil
	}
	switch h.Type {
	case mesos.HealthCheck_COMMAND:
		if h.Command == nil {
			return errors.New("Expecting 'command' to be set for COMMAND health check")
		}
		if h.Command.Value == nil {
			if h.Command.GetShell() {
				return errors.New("Command health check must contain 'shell command'")
			}
			return errors.New("Command health check must contain 'executable path'")
		}
	case mesos.HealthCheck_HTTP:
		if h.HTTP == nil {
			return errors.New("Expecting 'http' to be set for HTTP health check")
		}
	case mesos.HealthCheck_TCP:
		if h.TCP == nil {
			return errors.New("Expecting 'tcp' to be set for TCP health check")
		}
	default:
		return errors.New("HealthCheck must specify 'type'")
	}
	for _, v := range []struct {
		name  string
		value *float64
	}{{"delay_seconds", h.DelaySeconds}, {"grace_period_seconds", h.GracePeriodSeconds},
		{"interval_seconds", h.IntervalSeconds}, {"timeout_seconds", h.TimeoutSeconds}} {
		if v.value != nil && *v.value < 0 {
			return fmt.Errorf("Expecting '%s' to be non-negative", v.name)
		}
	}
	return nil
}

// invalidTaskResource returns the error for the first malformed resource in tasks, or "". A single
// malformed resource invalidates all tasks of the operation.
func invalidTaskResource(tasks []mesos.TaskInfo) string {
	for i := range tasks {
		for j := range tasks[i].Resources {
			if text := invalidResource(&tasks[i].Resources[j]); text != "" {
				return text
			}
		}
		if e := tasks[i].Executor; e != nil {
			for j := range e.Resources {
				if text := invalidResource(&e.Resources[j]); text != "" {
					return text
				}
			}
		}
	}
	return ""
}
