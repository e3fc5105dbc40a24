package config_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
)

const jobLines = "kind: service\ncommand: ./run\nresources: {cpus: 0.1, memory: 64MiB}\n"

func TestLoadDirectory(t *testing.T) {
	t.Parallel()
	root, elsewhere := t.TempDir(), t.TempDir()
	write := func(path, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	load := func() ([][]config.Job, error) {
		return config.LoadDirectory(t.Context(), root, "jobs", "versions.yaml")
	}
	secret := filepath.Join(elsewhere, "secret.yaml")
	write(secret, "password: s3cret\n")
	write(filepath.Join(root, "templates/service.yaml"), jobLines)
	write(filepath.Join(root, "jobs/templates/other.yaml"), "job: shop/${name}\n")
	write(filepath.Join(root, "jobs/versions.yaml"), "build: 9f86d08\n")
	write(filepath.Join(root, "jobs/.ci.yaml"), "job: [")
	write(filepath.Join(root, "jobs/chart.yaml"), "apiVersion: v2\n")
	write(filepath.Join(root, "jobs/a.yaml"), "extends: ../templates/service.yaml\njob: shop/a\n"+
		"variables: {build: {required: true}}\nenv: {BUILD: '${build}'}\nstages: {devel: , prod: }\n")
	write(filepath.Join(root, "jobs/all.yaml"), "include: [b/b.yaml, b/c.yaml]\n")
	write(filepath.Join(root, "jobs/b/b.yaml"), "job: shop/prod/b\n"+jobLines)
	write(filepath.Join(root, "jobs/b/c.yaml"), "job: shop/prod/c\n"+jobLines)
	files, err := load()
	require.NoError(t, err)
	var names [][]string
	for _, jobs := range files {
		var of []string
		for _, j := range jobs {
			of = append(of, j.File+" "+j.Spec.Job)
		}
		names = append(names, of)
	}
	require.Equal(t, [][]string{
		{"jobs/a.yaml shop/devel/a", "jobs/a.yaml shop/prod/a"},
		{"jobs/b/b.yaml shop/prod/b", "jobs/b/c.yaml shop/prod/c"},
	}, names)

	for _, text := range []string{"extends: " + secret + "\njob: shop/prod/d\n",
		"extends: ../link.yaml\njob: shop/prod/d\n",
		"job: shop/prod/d\n" + jobLines + "artifacts: [{uri: 'https://example.com/d', sha256_from: 'file://" +
			secret + "'}]\n"} {
		_ = os.Symlink(secret, filepath.Join(root, "link.yaml"))
		write(filepath.Join(root, "jobs/d.yaml"), text)
		_, err = load()
		require.ErrorContains(t, err, "is outside of the repository", text)
		require.NotContains(t, err.Error(), "s3cret")
		require.NotContains(t, err.Error(), root, "paths are those of the repository")
	}
	require.NoError(t, os.Remove(filepath.Join(root, "jobs/d.yaml")))
	require.NoError(t, os.Symlink(secret, filepath.Join(root, "jobs/d.yaml")))
	_, err = load()
	require.EqualError(t, err, "jobs/d.yaml: is outside of the repository, so it is not read")
	_, err = config.LoadDirectory(t.Context(), root, "nothing", "")
	require.EqualError(t, err, "there is no directory nothing in the repository")
}

func TestLoadDirectory_ChecksumErrorsHaveRelativePaths(t *testing.T) {
	t.Parallel()
	root, store := t.TempDir(), httptest.NewServer(http.NotFoundHandler())
	defer store.Close()
	text := "job: shop/prod/a\n" + jobLines + "artifacts: [{uri: '" + store.URL +
		"/a', sha256_from: '${uri}.sha256'}]\n"
	require.NoError(t, os.WriteFile(filepath.Join(root, "a.yaml"), []byte(text), 0o600))
	files, err := config.LoadDirectory(t.Context(), root, "", "")
	require.NoError(t, err)
	err = config.Resolve(t.Context(), store.Client(), &files[0][0])
	require.ErrorContains(t, err, "a.yaml:5:")
	require.NotContains(t, err.Error(), root)
}

func TestLoadDirectory_LimitsAllRegularExpressionsTogether(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	for i := range 201 {
		text := fmt.Appendf(nil, `%sjob: a/b/j%d
constraints: ['host =~ "%03[2]da{996}"']`, jobLines, i)
		require.NoError(t, os.WriteFile(filepath.Join(root, fmt.Sprint(i, ".yaml")), text, 0o600))
	}
	_, err := config.LoadDirectory(t.Context(), root, ".", "")
	require.ErrorContains(t, err, "more than 200000 characters and operators together")
}
