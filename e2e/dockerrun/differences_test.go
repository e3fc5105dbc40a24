package dockerrun

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write the table of differences in the manual")

func TestTheManualListsTheDifferences(t *testing.T) {
	const page, marker = "../../docs/users/images.md", "<!-- generated from e2e/dockerrun/differences.go -->\n"
	table := "\n| | Here | Why |\n| --- | --- | --- |\n"
	for _, d := range differences {
		table += fmt.Sprintf("| %s | %s | %s |\n", d.topic, d.here, d.reason)
	}
	table += "\n"
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	parts := strings.Split(string(text), marker)
	require.Len(t, parts, 3, "the table stands between two markers")
	if *update {
		parts[1] = table
		require.NoError(t, os.WriteFile(page, []byte(strings.Join(parts, marker)), 0o644))
	}
	require.Equal(t, table, parts[1], "run: go test ./e2e/dockerrun -update")
}

func TestNoDifferenceExcusesADefect(t *testing.T) {
	docker := Facts{"pid": "1", "system call 272": "EPERM", "exit status": "0", "secret": "-r--r--r-- 0:0"}
	here := Facts{
		"pid": "the probe", "exit status": "137", "secret": "permission denied", "ipc shm": "1",
		"signals of the child": "0000000000004000", "host trace": "[127.0.0.9]", "env MESOS_AGENT_ENDPOINT": "",
		"file /tmp/trace": "", "file /dev/shm/trace": "", "file /data/trace": "", "file " + sandbox + "/trace": "",
	}
	for seed := range uint64(500) {
		require.Len(t, Generate(seed, "/srv").Compare(docker, here), len(here)+1, "seed %d", seed)
	}
}
