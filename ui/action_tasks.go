package ui

import (
	"errors"
	"fmt"
	"net/url"

	"github.com/perigee-sched/perigee/api"
)

func (s *Server) addTaskActions() {
	s.addActions(taskRoute,
		&action{name: "restart", operation: "restart-instance", label: "Restart", basis: taskBasis,
			explain: "Replaces the task. It keeps running until its replacement is ready.",
			fields:  staticFields(reasonField()),
			do: func(v *visit, in submission) (result, error) {
				t := in.subject.object.(*api.Task)
				if t.EndedAt != nil { // the API would restart the task that has replaced it
					return result{}, errors.New("this task has ended, so nothing was restarted")
				}
				_, err := v.RestartInstance(v.ctx(), t.Job, instanceOf(*t), in.Get("reason"), in.options())
				text := fmt.Sprintf("Started to replace instance %d.", instanceOf(*t))
				return result{text: text, next: pathOf("ui/jobs", t.Job)}, err
			}},
		&action{name: "kill", operation: "kill-task", label: "Kill", danger: true, basis: taskBasis,
			explain: "Stops the task gracefully. Its job may start another in its place.",
			fields:  staticFields(reasonField()),
			do: func(v *visit, in submission) (result, error) {
				_, err := v.KillTask(v.ctx(), v.arg("task"), in.Get("reason"), in.options())
				return result{text: "Told the task to stop."}, err
			}})
}

func taskBasis(v *visit, _ url.Values) (subject, error) {
	t, err := v.taskOrPast(v.arg("task"))
	if err != nil {
		return subject{}, err
	}
	name := fmt.Sprintf("attempt %d of a run of %s", t.Attempt, t.Job)
	if t.Instance != nil {
		name = fmt.Sprintf("instance %d of %s", *t.Instance, t.Job)
	}
	return subject{Name: name, object: t, Facts: []fact{
		{"Task", t.ID}, {"Host", t.Host}, {"Ended", factIf(t.EndedAt != nil, t.State)},
	}}, nil
}
