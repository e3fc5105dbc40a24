package compose

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEnvFile_ResolvesVariablesAsComposeDoes(t *testing.T) {
	t.Parallel()
	jobs := mustImport(t, Options{}, map[string]string{
		"a.env": "BUCKET=files-${STAGE:-test}\nN=1\n", "b.env": "N=2\nM=$N\n", "raw.env": "R=\"$STAGE\"\n",
		"compose.yaml": `x-env: &env
  environment: {STAGE: prod}
  env_file: [a.env, b.env, {path: raw.env, format: raw}]
services: {a: {image: i, restart: always, <<: *env}}
jobs: {b: {image: i, triggers: {manual: true}, <<: *env}}`})
	for _, j := range jobs {
		want := map[string]string{"STAGE": "prod", "BUCKET": "files-prod", "N": "2", "M": "2", "R": `"$STAGE"`}
		require.Equal(t, want, j.Spec.Env)
		require.NotContains(t, issuesOf(j), "is not set")
	}
}

func TestEnvFile_ReadsTheSameHoweverItIsSaved(t *testing.T) {
	t.Parallel()
	withEnds := func(end string) func(string) string {
		return func(text string) string { return strings.ReplaceAll(text, "\n", end) }
	}
	for name, c := range map[string]struct {
		save         func(string) string
		isIncludable bool
	}{
		"CR": {withEnds("\r"), false}, "CRLF": {withEnds("\r\n"), true},
		"BOM": {func(text string) string { return "\ufeff" + text }, true},
		"UTF-16": {func(text string) string {
			return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
		}, false},
	} {
		files := map[string]string{
			".env": c.save("# first\nA=1\nB=2\n"), "a.env": c.save("C=3\nD='4\n5'\n"), "raw.env": c.save("E=6\nF=7\n"),
			"compose.yaml": `services:
  a: {image: i, environment: [AB=$A$B], env_file: [a.env, {path: raw.env, format: raw}]}`}
		require.Equal(t, map[string]string{"AB": "12", "C": "3", "D": "4\n5", "E": "6", "F": "7"},
			mustImport(t, Options{}, files)["a"].Spec.Env, name)

		jobs, err := importFiles(t, Options{}, map[string]string{
			"compose.yaml": "include: [sub/c.yaml]", "sub/.env": files[".env"],
			"sub/c.yaml": `services: {a: {image: "i:${A:-0}${B:-0}"}}`})
		if c.isIncludable {
			require.NoError(t, err, name)
			require.Equal(t, "i:12", jobs[0].Spec.Image, name)
		} else {
			require.ErrorContains(t, err, "sub/.env has the variables of an included project, so it must", name)
		}
	}
}

func TestInclude_KeepsSecretsOutOfJobFiles(t *testing.T) {
	t.Parallel()
	for include, envFile := range map[string]string{
		"sub/c.yaml": "sub/.env", "{path: sub/c.yaml, env_file: sub.env}": "sub.env",
		"{path: [sub/c.yaml], project_directory: other}": "other/.env",
	} {
		files := map[string]string{
			"compose.yaml": "include: [" + include + "]",
			envFile:        "DB_PASSWORD=hunter2\nKEY_SECRET=hunter3\nX=x$KEY_SECRET",
			"sub/c.yaml": `services:
  a: {image: i, environment: {LOGIN: "scott/${DB_PASSWORD}", OTHER: $X}}
  b: {image: i, command: "login $DB_PASSWORD"}`}
		jobs := mustImport(t, Options{}, files)
		text, err := json.Marshal(jobs["a"])
		require.NoError(t, err)
		require.NotContains(t, string(text), "hunter", include)
		require.Len(t, jobs["a"].Spec.Secrets, 2)
		require.Contains(t, issuesOf(jobs["b"]), "command: **the job file has the value of DB_PASSWORD**")

		files[envFile] = `DB_PASSWORD="hunter2`
		_, err = importFiles(t, Options{}, files)
		require.ErrorContains(t, err, envFile+": line 1 is invalid")
		require.NotContains(t, err.Error(), "hunter")
	}
}
