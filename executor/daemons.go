package executor

import (
	"log"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/executor/process"
)

// A daemon leaves its sidecar's process group, and becomes a child of the executor like the daemons of all other
// processes. Only an inherited variable shows where it comes from.

// startVariable identifies one start of a sidecar, as NAME/NUMBER.
const startVariable = "PERIGEE_SIDECAR_START"

// maxStartsWithDaemons is how many successful starts of a sidecar may have running daemons. Some must be spared,
// because the sidecar may be a script that starts a daemon unless that is running.
const maxStartsWithDaemons = 16

// startID returns the value of startVariable for the sidecar's current or last process.
func (s *sidecar) startID() string { return s.Name + "/" + strconv.Itoa(s.restarts) }

// killDaemons kills the daemons of the sidecar's last process if that has failed, since they could hold ports or locks
// that a restart needs, or if daemons pile up.
func (s *sidecar) killDaemons(hasFailed bool) {
	daemons := process.GroupByVariable(startVariable)
	pids := daemons[s.startID()]
	if len(pids) == 0 {
		return
	}
	starts := 0
	for id := range daemons {
		if strings.HasPrefix(id, s.Name+"/") {
			starts++
		}
	}
	if hasFailed || starts > maxStartsWithDaemons {
		log.Printf("sidecar %s: killing the processes %v, which it has left", s.Name, pids)
		process.KillByVariable(startVariable, s.startID(), killTimeout)
	}
}
