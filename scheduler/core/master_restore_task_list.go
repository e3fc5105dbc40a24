package core

import "strings"

// A status update has only the ID of its task. After a restore, the master's list of tasks tells what the tasks are
// that the backup does not know: see master_restore_adoption.go and volumes_restore.go.

// ListTasks requests Tasks. The driver retries until it succeeds, or the subscription ends.
type ListTasks struct{}

// Tasks is the master's list of the framework's tasks, including the ended ones that it remembers.
type Tasks struct {
	Tasks []ListedTask
	// Agents has the hosts of the registered agents, by ID. The list may lack the tasks of other agents.
	Agents map[string]string
}

// ListedTask is a task in the master's list.
type ListedTask struct {
	ID, Name, Agent string
	AgentURL        string // "" unless its agent is registered
	State           MesosState
	Healthy         *bool
	Ports           map[string]uint32 // of an instance, by name
	Volume          string            // ID of the volume on whose reservation it runs, or ""
}

func (ListTasks) isCall() {}
func (Tasks) isInput()    {}

// taskListing follows the lists of tasks in one subscription.
type taskListing struct {
	isSupported bool   // see Subscribed.ListsTasks
	isAwaited   bool   // a ListTasks has had no response yet
	hasArrived  bool   // there has been a response
	census      uint64 // number of the last list of agents for which volumes have requested one
}

// requestTaskList sends ListTasks, unless one is in progress.
func (s *state) requestTaskList() {
	if l := &s.mesos.taskListing; l.isSupported && !l.isAwaited {
		l.isAwaited = true
		s.call(ListTasks{})
	}
}

func (c *Core) handleTaskList(list Tasks) {
	c.mesos.taskListing.isAwaited = false
	c.oneOffs.checkVolumes(list)
	if c.master.sparesStrays() {
		c.master.adoptInstances(list)
	}
	c.mesos.taskListing.hasArrived = true
}

// isLaterID reports whether a was assigned after b, which may be "". Sequence numbers continue across restores.
func isLaterID(a, b string) bool {
	_, a, _ = strings.Cut(a, "-")
	_, b, _ = strings.Cut(b, "-")
	return len(a) > len(b) || len(a) == len(b) && a > b
}
