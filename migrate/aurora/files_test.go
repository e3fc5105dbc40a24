package aurora

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
)

// python returns a Python that can run files of Aurora.
func python(t *testing.T) string {
	t.Helper()
	testtier.Require(t, testtier.Integration)
	if out, err := exec.Command("python3", "-c", "import pystachio").CombinedOutput(); err != nil {
		t.Skipf("python3 cannot run Aurora's files: install pystachio, or name its directory in PYTHONPATH (%v: %s)",
			err, out)
	}
	return "python3"
}

func TestLoadFiles(t *testing.T) {
	t.Parallel()
	read, err := LoadFiles(t.Context(), python(t), []string{"testdata/shop.aurora"}, []string{"githash=9f86d08"}, nil)
	require.NoError(t, err)
	specs := map[string]*api.Spec{}
	for _, j := range Translate(read, "", "") {
		specs[j.Spec.Job] = j.Spec
	}
	require.Len(t, specs, 3)
	s := specs["shop/prod/pay"]
	require.Equal(t, "./pay-9f86d08.pex --verbose --port $PORT_HTTP --stage prod", s.Command)
	require.Equal(t, "https://builds.example.com/pay-9f86d08.pex", s.Artifacts[0].URI)
	require.Equal(t, 4, *s.Instances)
	require.Equal(t, api.Resources{CPUs: 0.5, Memory: 256 * api.MiB, Disk: 128 * api.MiB}, s.Resources)
	require.Equal(t, []string{"shop@example.com"}, s.Owners)
	require.Equal(t, api.Portions{"1", "5"}, s.Update.Batch)
	require.Equal(t, seconds(10), *s.Ready.After)
	require.Equal(t, 2, *specs["shop/prod/cart"].Instances)

	s = specs["shop/prod/report"]
	require.Equal(t, api.Schedule{Cron: "0 3 * * *", Missed: api.MissedSkip}, *s.Schedule)
	require.Equal(t, "shop/report:3", s.Image)
	require.Equal(t, []string{"./prepare"}, s.Setup)
	require.Equal(t, "./report --host $PERIGEE_HOST", s.Command)
	require.Equal(t, []string{"rack not in (r1, r2)"}, s.Constraints)
	require.Equal(t, map[string]int{"host": 1}, s.Limits)
	require.Equal(t, seconds(40), *s.Stop.Grace)
}

func TestLoadFiles_ReportsAllErrors(t *testing.T) {
	t.Parallel()
	with, dir := python(t), t.TempDir()
	var paths, problems []string
	for i, file := range [][2]string{
		{"exec 'a = 1'", "Python 3 runs it, so rewrite this"},
		{"jobs = [Job(name='a', cluster='c', role='r', environment='{{env}}', task=SimpleTask('a', 'b'))]",
			"a: {{env}} has no value: add --bind env=VALUE"},
		{"jobs = [Job(name='a', cluster='c', environment='e', task=SimpleTask('a', 'b'))]", "a: Job[role] is required"},
		{"include('missing.aurora')", "FileNotFoundError at PATH:1: "},
		{"import urllib2", "at PATH:1: No module named 'urllib2': Python 3 runs it"},
		{"exit(3)", "ended the program: 3"},
		{"\njobs = [Jbo()]", "NameError at PATH:2: name 'Jbo' is not defined: if your site's Aurora client"},
	} {
		path := filepath.Join(dir, fmt.Sprint(i, ".aurora"))
		require.NoError(t, os.WriteFile(path, []byte(file[0]), 0o644))
		paths, problems = append(paths, path), append(problems, strings.ReplaceAll(file[1], "PATH", path))
	}
	_, err := LoadFiles(t.Context(), with, paths, nil, nil)
	require.Error(t, err)
	for i, line := range strings.Split(err.Error(), "\n") {
		require.Contains(t, line, paths[i]+": ")
		require.Contains(t, line, problems[i])
	}
}

func TestLoadFiles_ReportsMissingDependencies(t *testing.T) {
	testenv.Program(t, "python3")
	t.Parallel()
	dir := t.TempDir()
	without := filepath.Join(dir, "python")
	require.NoError(t, os.WriteFile(without, []byte("#!/bin/sh\nPYTHONPATH="+dir+" exec python3 \"$@\"\n"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "pystachio.py"), []byte("raise ImportError()"), 0o644))
	_, err := LoadFiles(t.Context(), without, []string{"testdata/shop.aurora"}, nil, nil)
	require.ErrorContains(t, err, "-m pip install pystachio")
	_, err = LoadFiles(t.Context(), "no-python", []string{"testdata/shop.aurora"}, nil, nil)
	require.ErrorContains(t, err, "there is no no-python")
}

// TestDocs_ExamplesAreWhatAnImportWrites imports the configurations in the manual, and compares them with the job
// files there.
func TestDocs_ExamplesAreWhatAnImportWrites(t *testing.T) {
	t.Parallel()
	with := python(t)
	guide, err := os.ReadFile("../../docs/migrating/migrate-aurora.md")
	require.NoError(t, err)
	reference, err := os.ReadFile("../../docs/reference/aurora-import.md")
	require.NoError(t, err)
	for heading, rest := range map[string]struct{ python, yaml string }{
		"## Aurora example": {},
		"## Aurora processes": {"jobs = [Job(cluster='east', role='ml', environment='prod', name='train', task=task)]",
			"job: ml/prod/train\nkind: batch\nuser: ml\nstop: {grace: 30s}\n"},
	} {
		_, section, found := strings.Cut(string(guide)+string(reference), heading+"\n")
		require.True(t, found)
		dir, blocks := t.TempDir(),
			regexp.MustCompile("(?s)```(?:python|yaml)\n(.*?)```").FindAllStringSubmatch(section, 2)
		require.Len(t, blocks, 2)
		before, after := filepath.Join(dir, "before.aurora"), filepath.Join(dir, "after.yaml")
		require.NoError(t, os.WriteFile(before, []byte(blocks[0][1]+rest.python), 0o644))
		require.NoError(t, os.WriteFile(after, []byte(blocks[1][1]+rest.yaml), 0o644))
		jobs, err := LoadFiles(t.Context(), with, []string{before}, []string{"githash=9f86d08"}, nil)
		require.NoError(t, err)
		var set []string
		if strings.Contains(blocks[1][1], "githash") {
			set = []string{"githash=9f86d08"}
		}
		shown, err := config.Load(after, config.Options{Set: set})
		require.NoError(t, err)
		require.Empty(t, api.Diff(*Translate(jobs, "", "")[0].Spec, shown[0].Spec), heading)
	}
}

// TestPython2 needs no pystachio.
func TestPython2(t *testing.T) {
	t.Parallel()
	c := exec.Command(testenv.Program(t, "python3"), "-B", "-c",
		"import python2; python2.run(open('../testdata/python2.aurora').read(), 'python2.aurora', {})")
	c.Dir = "python"
	out, err := c.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestLoadFiles_DividesAsEachFileAsks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"sizes.py":   "from apache.thermos.config.schema import MB\nheap = 512*MB/MB/2",
		"old.aurora": "old = 7*BYTES/2",
		"new.aurora": "from __future__ import division\nnew = 7/2",
		"job.aurora": fmt.Sprintf("import sys; sys.path.append(%q)", dir) + `
from apache.aurora.config.schema.base import Service as S
from sizes import heap
include('new.aurora'); include('old.aurora')
r = Units.resources_sum(Resources(cpu=1), Units.resources_max([Resources(cpu=2), Resources(cpu=3)]))
jobs = [S(cluster='c', role='r', environment='e', task=SimpleTask('a', 'a %s %s %s %s' % (heap, old, new, r.cpu())))]`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	jobs, err := LoadFiles(t.Context(), python(t), []string{filepath.Join(dir, "job.aurora")}, nil, nil)
	require.NoError(t, err)
	require.Equal(t, "a 256 3 3.5 4.0", Translate(jobs, "", "")[0].Spec.Command)
}

func TestLoadFiles_ChecksOnlySelectedJobs(t *testing.T) {
	t.Parallel()
	with, path := python(t), filepath.Join(t.TempDir(), "a.aurora")
	require.NoError(t, os.WriteFile(path, []byte(`
j = Job(cluster='c', role='r', environment='e', task=SimpleTask('a', 'b'))
jobs = [j, j(name='unbound', contact='{{x}}'), j(name='number', instances='{{n}}'), j(role='key', name='{{n}}'),
  j(name='limit', constraints={'host': 'limit:{{n}}'}), j(name='flag', service='{{n}}'),
  j(name='choice', sla_policy=CountSlaPolicy(count='{{n}}', duration_secs=1))]`), 0o644))
	jobs, err := LoadFiles(t.Context(), with, []string{path}, []string{"n"}, Selection{"r/e/a"})
	require.NoError(t, err)
	require.Len(t, jobs, 1)
	_, err = LoadFiles(t.Context(), with, []string{path}, []string{"n"}, Selection{"r/*/*", "key/e/b"})
	require.ErrorContains(t, err, "unbound: {{x}} has no value")
	for _, job := range []string{"number", "limit", "flag", "choice", path} {
		require.ErrorContains(t, err, job+": {{n}} cannot stay a variable")
	}
}
