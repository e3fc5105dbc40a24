package dockerrun

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/generated"
)

var _ = flag.Bool("update", false, "write the table of differences in the manual")

func TestTheManualListsTheDifferences(t *testing.T) {
	var rows [][]string
	for _, d := range differences {
		rows = append(rows, []string{d.topic, d.here, d.reason})
	}
	generated.Block(t, "../../docs/reference/executor.md", "differences",
		generated.Table([]string{"", "Here", "Why"}, rows))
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
