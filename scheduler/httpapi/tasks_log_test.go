package httpapi_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestLog_IsReadAndFollowedToTheTasksEnd(t *testing.T) {
	bubble.Run(t, testLog_IsReadAndFollowedToTheTasksEnd)
}
func testLog_IsReadAndFollowedToTheTasksEnd(t *testing.T) {
	w := begin(t)
	task := w.oneTask()
	w.mesos.write(task, "stderr", "the executor's own")
	a := w.do("GET", "/v1/tasks/"+task+"/log", "")
	a.problem(http.StatusNotFound)
	require.Contains(t, a.body, "has written nothing yet: its command has not started")

	w.mesos.write(task, ".logs/stdout.0", "one\ntwo\n")
	w.mesos.write(task, ".logs/stderr.0", "oops\n")
	w.mesos.write(task, ".logs/stdout.8", "three\n")
	a = w.do("GET", "/v1/tasks/"+task+"/log?lines=2", "")
	require.Equal(t, `{"place":"8","line":"two"}`+"\n"+`{"place":"14","line":"three"}`+"\n", a.body)
	require.Equal(t, `{"place":"5","line":"oops"}`+"\n", w.do("GET", "/v1/tasks/"+task+"/log?stream=stderr", "").body)
	w.do("GET", "/v1/tasks/"+task+"/log?after=nowhere", "").problem(http.StatusUnprocessableEntity)

	log, err := w.ReadLog(ctx, task, client.LogOptions{Lines: -1, After: "8", Follow: true})
	require.NoError(t, err)
	defer log.Close()
	next := func() *api.LogLine {
		t.Helper()
		line, err := log.Next()
		require.NoError(t, err)
		return line
	}
	require.Equal(t, "three", next().Line)
	w.mesos.write(task, ".logs/stdout.8", "three\nfour\nno end")
	require.Equal(t, "four", next().Line)
	w.end(task, 0)
	last := next()
	require.Equal(t, api.LogLine{Place: "25", Line: "no end", Partial: true}, *last)
	_, err = log.Next()
	require.Equal(t, io.EOF, err)
}

// The agent keeps the log for longer than schedulers keep the task.
func TestLog_OfATaskThatOnlyHistoryHas(t *testing.T) {
	bubble.Run(t, testLog_OfATaskThatOnlyHistoryHas)
}
func testLog_OfATaskThatOnlyHistoryHas(t *testing.T) {
	w := begin(t, withHistory)
	task, _ := w.runAndRemove("etl/prod/load")
	w.mesos.write(task, ".logs/stdout.0", "old\n")
	require.Equal(t, `{"place":"4","line":"old"}`+"\n", w.do("GET", "/v1/tasks/"+task+"/log?follow=true", "").body)
	files, err := w.Files(ctx, task, ".logs")
	require.NoError(t, err)
	require.Len(t, files, 1)
}
