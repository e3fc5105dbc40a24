package core

import "github.com/perigee-sched/perigee/scheduler/record"

// deployTransitions is the state machine of a deploy: the states that may follow each
// state, and when. The phases of a deploy in progress are in its rollout.
var deployTransitions = map[record.DeployState]map[record.DeployState]string{
	deployInProgress: {
		deploySucceeded:   "all instances serve on its spec, and every step's conditions were met",
		deployRollingBack: "it failed, or a user cancelled it or rolled it back, and there is a deploy to return to",
		deployFailed:      "it failed, and no instance can or has to return, or its policy is to stop",
		deployCancelled:   "a user cancelled it, and no instance can, may or has to return, or removed its job",
		deployRolledBack:  "a user rolled it back during update.before",
		deploySuperseded:  "a user started another deploy",
	},
	deployRollingBack: {
		deployRolledBack: "all instances serve on the earlier deploy again",
		deployCancelled:  "all instances serve on the earlier deploy again, after a user cancelled this one",
		deployFailed:     "the return has stopped: instances stay on what they run",
		deploySuperseded: "a user started another deploy, or removed its job",
	},
	deploySucceeded: {
		deployRollingBack: "a blue-green deploy, while its old set is kept: the endpoints switch back once it is ready",
	},
}
