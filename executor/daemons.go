package executor

import (
	"log"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/executor/process"
)

// A daemon leaves its sidecar's process group, and becomes a child of the executor like the daemons of all other
// processes. Only an inherited variable shows where it comes from.

// startVariable identifies one start of a sidecar, as NAME/NUMBER.
const startVariable = "PERIGEE_SIDECAR_START"

// maxStartsWithDaemons is how many starts of a sidecar may have running daemons. Some must be spared, even after a
// crash, because the task may depend on a daemon that the sidecar does not start again.
const maxStartsWithDaemons = 16

// startID returns the value of startVariable for one of the sidecar's starts, which are numbered from 0.
func (s *sidecar) startID(start int) string { return s.Name + "/" + strconv.Itoa(start) }

// killDaemons kills the daemons of the sidecar's last process if that was unhealthy, and older ones if they pile up.
func (s *sidecar) killDaemons(wasUnhealthy bool) {
	if wasUnhealthy {
		process.KillByVariable(startVariable, s.startID(s.restarts), killTimeout)
	}
	starts := s.startsWithDaemons()
	excess := len(starts) - maxStartsWithDaemons
	if excess <= 0 {
		return
	}
	// The oldest may be a daemon that is started only once. The newest may have replaced the others, as in a reload.
	for _, start := range starts[1 : 1+excess] {
		log.Printf("sidecar %s: killing the daemons of its start %d", s.Name, start)
		process.KillByVariable(startVariable, s.startID(start), killTimeout)
	}
}

// startsWithDaemons returns the sidecar's starts that have running daemons, oldest first.
func (s *sidecar) startsWithDaemons() (starts []int) {
	for id := range process.GroupByVariable(startVariable) {
		number, isOwn := strings.CutPrefix(id, s.Name+"/")
		if start, err := strconv.Atoi(number); isOwn && err == nil {
			starts = append(starts, start)
		}
	}
	slices.Sort(starts)
	return starts
}
