package restore

import "github.com/perigee-sched/perigee/scheduler/record"

// keepSignOuts keeps the sessions of the web interface ended.
func keepSignOuts(k *keeper) {
	for key := range recordsOf[*record.SignOut](k.replaced, record.PrefixSignOut) {
		k.take(key)
	}
}
