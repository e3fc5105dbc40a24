package ui_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func TestForms_UndoNoNewerChange(t *testing.T) {
	t.Parallel()
	s := newSite(t, "hush", func(s *site) {
		s.config.Access.Mode, s.config.Access.OIDC.Issuer, s.config.Access.OIDC.ClientID = "open", "", ""
	})
	c, err := client.New("http://" + s.at)
	require.NoError(t, err)
	const job = "web/devel/report"
	deploy := func(command string) {
		spec, err := api.DecodeSpec([]byte(`{"job": "` + job + `", "kind": "batch", "command": "` + command + `",
			"resources": {"cpus": 0.1, "memory": "64MiB"}}`))
		require.NoError(t, err)
		_, err = c.PutJob(t.Context(), spec, client.PutOptions{})
		require.NoError(t, err)
	}
	command := func() string {
		j, err := c.Job(t.Context(), job)
		require.NoError(t, err)
		return j.Spec.Command
	}
	b, path := s.browse(), host+"/ui/jobs/"+job
	send := func(p page) page { return b.send(p, nil) }
	deploy("./v1")
	deploy("./v2")
	rollback, remove := b.open(path+"/do/rollback"), b.open(path+"/do/remove")
	edit := formOf(b.open(path + "/edit"))
	edit.Set("spec", strings.Replace(edit.Get("spec"), "./v2", "./mine", 1))
	edit.Set("do", "deploy")
	pauseAll := b.open(host + "/ui/jobs/do/pause?job=" + job)
	deploy("./hotfix")

	pauseAll = send(pauseAll)
	require.Contains(t, pauseAll.text, "has changed since the form was opened")
	require.Contains(t, send(pauseAll).text, "Paused 1 job.")
	_, err = c.ResumeJob(t.Context(), job, client.WriteOptions{})
	require.NoError(t, err)
	require.Contains(t, send(remove).text, "has changed since the form was opened")
	rollback = send(rollback)
	require.Regexp(t, `(?s)has changed since.*Returns to deploy 1.*\./hotfix → \./v1`, rollback.text)
	conflict := b.read(b.PostForm(path+"/edit", edit))
	require.Regexp(t, `(?s)\./v2.*\./hotfix.*<textarea.*\./mine`, conflict.text)
	require.Equal(t, http.StatusConflict, send(conflict).status, "only its button accepts the change")
	require.Equal(t, "./hotfix", command())

	colleague := b.open(path + "/do/rollback?to=1")
	require.Contains(t, send(rollback).text, "Started the rollback.")
	require.Contains(t, send(colleague).text, "has changed since", "the second of two people")
	require.Equal(t, "./v1", command())

	remove = b.open(path + "/do/remove")
	_, err = c.PauseJob(t.Context(), job, "", client.WriteOptions{})
	require.NoError(t, err)
	require.Contains(t, send(remove).text, "Started to remove", "a pause is no conflict")
	require.Regexp(t, `(?s)was removed after.*\./mine`, b.read(b.PostForm(path+"/edit", edit)).text)
}
