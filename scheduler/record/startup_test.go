package record

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAppendStartup(t *testing.T) {
	const fetch, done = StartupStage_STARTUP_STAGE_FETCH, StartupStage_STARTUP_STAGE_DONE
	for name, c := range map[string]struct {
		task *Task
		want string
	}{
		"pending":         {&Task{}, "waiting=900+"},
		"never placed":    {&Task{EndedAt: 150}, "waiting=50+"},
		"pulling":         {&Task{LaunchedAt: 110}, "waiting=10 container=890+"},
		"older executor":  {&Task{LaunchedAt: 110, RunningAt: 200}, "waiting=10 container=90 ready=800+"},
		"failed to fetch": {&Task{LaunchedAt: 110, StartupStage: fetch, ContainerMillis: 40, EndedAt: 400}, "waiting=10 container=40 fetch=250+"},
		"run": {&Task{Run: "r", LaunchedAt: 110, RunningAt: 200, StartupStage: done, FetchMillis: 20, SetupMillis: 30},
			"waiting=10 container=40 fetch=20 setup=30"},
		"executor's clock is faster": {
			&Task{LaunchedAt: 110, RunningAt: 150, ReadyAt: 160, StartupStage: done, FetchMillis: 20, SetupMillis: 30},
			"waiting=10 container=0 fetch=20 setup=20 ready=10"},
	} {
		c.task.CreatedAt = 100
		var got []string
		for _, p := range c.task.AppendStartup(nil, 1000) {
			got = append(got, fmt.Sprint(p.Name, "=", p.Duration.Millis(), map[bool]string{true: "+"}[p.Unfinished]))
		}
		require.Equal(t, c.want, strings.Join(got, " "), name)
	}
}
