package ui

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestUsage_SaysWhenItWasMeasured(t *testing.T) {
	at := time.Date(2026, 3, 1, 9, 30, 0, 0, time.UTC)
	u := &api.Usage{At: &at}
	require.Contains(t, cpusUsed(u), "at 09:30 UTC")
	require.Contains(t, memoryUsed(u), "at 09:30 UTC")

	var html strings.Builder
	task := &taskPage{Task: &api.Task{}, Usage: hourlyUsage(u), MeasuredAt: u.At}
	require.NoError(t, newTemplates(&Server{})["task"]().ExecuteTemplate(&html, "task", &frame{Data: task}))
	require.Contains(t, html.String(), `measured <time datetime="2026-03-01T09:30:00Z"`)
}
