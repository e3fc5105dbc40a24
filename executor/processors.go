package executor

import (
	"runtime"
	"sync"

	"github.com/perigee-sched/perigee/executor/artifact"
)

// extraProcessors counts the callers of useExtraProcessors.
var extraProcessors struct {
	sync.Mutex
	users int
}

// useExtraProcessors lets goroutines run in parallel until release is called. Otherwise, the executor has one
// processor, to save memory.
func useExtraProcessors() (release func()) {
	addProcessorUsers(1)
	return func() { addProcessorUsers(-1) }
}

func addProcessorUsers(delta int) {
	extraProcessors.Lock()
	defer extraProcessors.Unlock()
	extraProcessors.users += delta
	if extraProcessors.users > 0 {
		runtime.GOMAXPROCS(artifact.Parallelism)
	} else {
		runtime.GOMAXPROCS(1)
	}
}
