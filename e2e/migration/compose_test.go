package migration

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// projectPassword is in the .env of the included projects.
const projectPassword = "example-tiger"

// project is a directory of testdata/compose, which Docker Compose and the import both read.
type project struct {
	*testing.T
	file       string
	variables  []string // NAME=VALUE
	dockerHost string
}

func newProject(t *testing.T, name string, variables ...string) project {
	file, err := filepath.Abs(filepath.Join("testdata", "compose", name, "compose.yaml"))
	require.NoError(t, err)
	// Until a test names its own engine, Compose must not find the machine's.
	return project{T: t, file: file, variables: variables, dockerHost: "unix://" + t.TempDir() + "/none"}
}

// compose runs Docker Compose, and returns its output.
func (p project) compose(args ...string) []byte {
	p.Helper()
	c := e2e.BoundedCommand(p, testenv.Program(p, "docker-compose"), append([]string{"--file", p.file}, args...)...)
	c.Env = append([]string{"DOCKER_HOST=" + p.dockerHost, "DOCKER_CONFIG=" + p.TempDir()}, p.variables...)
	var stderr bytes.Buffer
	c.Stderr = &stderr
	stdout, err := c.Output()
	require.NoError(p, err, "docker compose %v: %s", args, &stderr)
	return stdout
}

// composeService is a service as Compose has resolved it.
type composeService struct {
	Image               string
	Entrypoint, Command []string
	Environment         map[string]string
}

func (p project) services() map[string]composeService {
	p.Helper()
	// The output is a Compose file again, so it has $$ for each $.
	text := bytes.ReplaceAll(p.compose("config", "--format", "json"), []byte("$$"), []byte("$"))
	var resolved struct{ Services map[string]composeService }
	require.NoError(p, json.Unmarshal(text, &resolved))
	return resolved.Services
}

// imported is the result of an import.
type imported struct {
	files []string
	specs map[string]api.Spec // by service
	// decisions has the rows of the report that keep `import --deploy` from deploying.
	decisions string
}

// importAs imports the project with more files of its directory, and requires that the result lacks the password.
func (p project) importAs(team string, overrides ...string) imported {
	p.Helper()
	dir := filepath.Join(p.TempDir(), "jobs")
	args := []string{"import", "compose", p.file, "--jobs", team + "/test", "--dir", dir}
	for _, name := range overrides {
		args = append(args, filepath.Join(filepath.Dir(p.file), name))
	}
	for _, variable := range p.variables {
		args = append(args, "--env", variable)
	}
	output, err := e2e.BoundedCommand(p, e2e.Built.Perigee, args...).CombinedOutput()
	require.NoError(p, err, "%s", output)

	result := imported{specs: map[string]api.Spec{}}
	result.files, err = filepath.Glob(filepath.Join(dir, "*.yaml"))
	require.NoError(p, err)
	for _, file := range result.files {
		jobs, err := config.Load(file, config.Options{})
		require.NoError(p, err)
		_, _, name := api.JobKey(jobs[0].Spec.Job).Split()
		result.specs[name] = jobs[0].Spec
	}
	specs, err := json.Marshal(result.specs)
	require.NoError(p, err)
	report, err := os.ReadFile(filepath.Join(dir, "REPORT.md"))
	require.NoError(p, err)
	require.NotContains(p, string(specs)+string(report), projectPassword)

	for section := range strings.SplitSeq(string(report), "\n## ") {
		if strings.HasPrefix(section, "Missing") || strings.HasPrefix(section, "To decide") {
			result.decisions += section
		}
	}
	return result
}
