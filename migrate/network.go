package migrate

import "github.com/perigee-sched/perigee/api"

// JoinNetwork puts a job with an image into a named Docker or CNI network. Notes have the subject at.
func (j *Job) JoinNetwork(at, name string) {
	s := j.Spec
	switch err := api.CheckNetworkName(name); {
	case name == "", name == s.NetworkName:
	case err != nil:
		j.AddNote(Missing, at, "is left out: %v", err)
	case s.Image == "":
		j.AddNote(Missing, at, "%s is left out: only a task in an image can join a network", name)
	case s.NetworkName != "":
		j.AddNote(Missing, at, "%s is left out: a task joins one network, which is %s", name, s.NetworkName)
	default:
		s.Network, s.NetworkName = api.NetworkBridge, name
		j.AddNote(Decide, at, "an operator must add `%s=%s` to `images.networks`, or `%[1]s=cni:%[2]s` for a CNI "+
			"network. Endpoints and DNS have the agent's address and port, not the task's own",
			api.JobKey(s.Job).Team(), name)
	}
}
