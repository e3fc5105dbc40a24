package ui

import (
	"fmt"
	"net/url"
)

func (s *Server) addTasksActions() {
	s.addActions(taskRoute, &action{name: "restart", operation: "restart-instance", label: "Restart",
		explain: "Replaces the task. It keeps running until its replacement is ready.",
		fields:  func(*visit) ([]field, error) { return []field{reasonField()}, nil },
		do: func(v *visit, form url.Values) (string, string, error) {
			t, err := v.Task(v.ctx(), v.arg("task"))
			if err != nil {
				return "", "", err
			}
			if t.EndedAt != nil {
				return "", "", fmt.Errorf("task %s has ended in the meantime, so nothing was restarted", t.ID)
			}
			_, err = v.RestartInstance(v.ctx(), t.Job, instanceOf(*t), form.Get("reason"), writeOptions())
			return fmt.Sprintf("Instance %d is being replaced.", instanceOf(*t)), pathOf("ui/jobs", t.Job), err
		}})
	s.addActions(taskRoute, &action{name: "kill", operation: "kill-task", label: "Kill", danger: true,
		explain: "Stops the task gracefully. Its job may start another in its place.",
		fields:  func(*visit) ([]field, error) { return []field{reasonField()}, nil },
		do: func(v *visit, form url.Values) (string, string, error) {
			_, err := v.KillTask(v.ctx(), v.arg("task"), form.Get("reason"), writeOptions())
			return "The task is being stopped.", "", err
		}})
}
