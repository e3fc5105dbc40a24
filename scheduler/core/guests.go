package core

import (
	"fmt"

	"github.com/perigee-sched/perigee/api"
)

// guestProblems returns the sidecars and hooks with images of their own that executors cannot run: only root can enter
// their containers.
func guestProblems(spec *api.Spec, executorUser string) (problems []api.ProblemField) {
	if executorUser == "" || executorUser == "root" {
		return nil
	}
	why := "needs executors that run as root, but mesos.user is " + executorUser + ": remove the image, or ask an operator"
	for _, g := range spec.Guests() {
		problems = append(problems, api.ProblemField{Location: g.Path, Message: why})
	}
	return problems
}

// refuseGuests returns why the sidecars and hooks of a spec cannot have their images.
func (s *state) refuseGuests(spec *api.Spec) *Error {
	problems := guestProblems(spec, s.cfg.ExecutorUser)
	if len(problems) == 0 {
		return nil
	}
	return &Error{Kind: Invalid, Detail: fmt.Sprintf("%s: %s %s", spec.Job, problems[0].Location, problems[0].Message), Fields: problems}
}

// GuestRefused returns why the sidecars and hooks of a spec cannot have their images, "" if they can.
func (o *Observed) GuestRefused(spec *api.Spec) string {
	if problems := guestProblems(spec, o.ExecutorUser); len(problems) > 0 {
		return problems[0].Location + " " + problems[0].Message
	}
	return ""
}
