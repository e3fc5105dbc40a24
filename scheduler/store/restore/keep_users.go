package restore

import "github.com/perigee-sched/perigee/scheduler/record"

// keepStageUsers keeps the Unix users that stages have got since the backup. Files on agents belong to them.
func keepStageUsers(k *keeper) {
	isGiven := map[uint32]bool{}
	for _, user := range recordsOf[*record.StageUser](k.state, record.PrefixStageUser) {
		isGiven[user.Id] = true
	}
	var stages []string
	for key, user := range recordsOf[*record.StageUser](k.replaced, record.PrefixStageUser) {
		isNewer := user.Id > recordOf[*record.StageUser](k.state, key).GetId()
		if isNewer && !isGiven[user.Id] {
			k.take(key)
			stages = append(stages, user.Stage)
		}
	}
	k.note("the Unix users of stages", stages)
}
