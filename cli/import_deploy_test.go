package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/migrate"
)

func TestImportDeploy_LogsDifferencesAndListsTheFlags(t *testing.T) {
	t.Parallel()
	jobs := []*migrate.Job{{Spec: &api.Spec{Job: "shop/prod/a"}}, {Spec: &api.Spec{Job: "shop/prod/b"}}}
	for _, j := range jobs {
		j.AddNote(migrate.Changed, "memory", "is limited")
		j.AddNote(migrate.Ignored, "version", "is obsolete")
		j.AddNote(migrate.Decide, "volumes[0]", "**starts empty** in %s", j.Spec.Job)
	}
	jobs[0].AddNote(migrate.Prepare, "secret", "store it")
	jobs[0].AddNote(migrate.Missing, "pid", "is left out")
	var log strings.Builder
	require.ErrorContains(t, new(importDeployFlags).review(&log, jobs), "\n  --accept 'volumes[0]' --accept pid")

	log.Reset()
	require.NoError(t, (&importDeployFlags{accepted: []string{"volumes[0]", "pid"}}).review(&log, jobs))
	require.Equal(t, `Changed:
  all: memory: is limited
Accepted:
  shop/prod/a: volumes[0]: starts empty in shop/prod/a
  shop/prod/a: pid: is left out
  shop/prod/b: volumes[0]: starts empty in shop/prod/b
The deploy requires:
  shop/prod/a: secret: store it
`, log.String())
}

func writeComposeFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	return name
}

func TestImportCompose_NeverReplacesAnotherProjectSilently(t *testing.T) {
	t.Parallel()
	file := writeComposeFile(t, "name: blog\nservices: {web: {image: i, restart: always}}")
	withJobOf := func(project string) *fakeAPI {
		job := api.Job{Spec: &api.Spec{Labels: map[string]string{"compose.project": project}}}
		return newFakeAPI(t, map[string]any{"GET /v1/jobs/shop/devel/web": job})
	}
	args := []string{"import", "compose", file, "--jobs", "shop/devel", "--deploy", "--yes"}
	const conflict = "the Compose project blog replaces shop/devel/web of the project wiki"

	server, dir := withJobOf("wiki"), t.TempDir()
	code, _, errs := server.run(append(args, "--dir", dir)...)
	require.Equal(t, exit.Invalid, code, errs)
	require.Contains(t, errs, conflict)
	require.Empty(t, server.lastWrite())

	for _, args := range [][]string{append(args, "--accept", "project"), {"deploy", dir + "/shop-devel-web.yaml"}} {
		server = withJobOf("wiki")
		_, _, errs = server.run(args...)
		require.Contains(t, errs, "warning: "+conflict)
		require.NotEmpty(t, server.lastWrite())
	}
	_, _, errs = withJobOf("").run(args...)
	require.Contains(t, errs, "warning: the Compose project blog replaces shop/devel/web, which has no label")
	_, _, errs = withJobOf("blog").run(args...)
	require.NotContains(t, errs, "replaces")
}

func TestImportCompose_SaysWhyItReadsMesosCompose(t *testing.T) {
	t.Parallel()
	file := writeComposeFile(t, "services: {web: {image: i, network: backend}}")
	code, _, errs := newFakeAPI(t, nil).run("import", "compose", file, "--jobs", "shop/devel", "--dir", t.TempDir())
	require.Zero(t, code, errs)
	require.Contains(t, errs, "warning: the file is read as one of mesos-compose")
	require.Contains(t, errs, "services.web.network: for Compose, write `networks`")
}
