package core

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A client starts a large group in several requests. If somebody cancels the group between two of them, the later ones
// must not start their runs. The group can still be used for other runs, such as reruns.

// maxCancelledGroups is how many cancelled groups a job remembers. A client's requests are only seconds apart.
const maxCancelledGroups = 8

// rememberCancelled records that a group is being cancelled.
func (rn *runs) rememberCancelled(j *job, group string) {
	results := rn.editResults(j)
	all := slices.DeleteFunc(results.CancelledGroups, func(c *record.CancelledGroup) bool { return c.Group == group })
	all = append(all, &record.CancelledGroup{Group: group, Sequence: rn.seq})
	results.CancelledGroups = all[max(len(all)-maxCancelledGroups, 0):]
}

// checkNotCancelled returns an error if a request continues a group that has been cancelled meanwhile.
func (j *job) checkNotCancelled(op StartRuns) *Error {
	if op.Continues == "" {
		return nil
	}
	since, ok := sequenceOfRun(op.Continues)
	if !ok {
		return &Error{Kind: Invalid, Detail: "the request does not continue an earlier one",
			Fields: []api.ProblemField{{Location: "continues", Message: "is not the ID of a requested run"}}}
	}
	for _, c := range j.rec.Results.GetCancelledGroups() {
		isInGroup := func(n NewRun) bool { return n.Group == c.Group }
		if since <= c.Sequence && slices.ContainsFunc(op.Runs, isInGroup) {
			return conflict("group %s of %s was cancelled while its runs were being started", c.Group, op.Job)
		}
	}
	return nil
}
