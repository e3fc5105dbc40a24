package cli

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestEach_ErrorsNameTheLine(t *testing.T) {
	t.Parallel()
	invalid := func(location string) error {
		return &api.Problem{Detail: "invalid", Errors: []api.ProblemField{{Location: location, Message: "no number"}}}
	}
	for _, test := range []struct {
		from, input string
		started     int
		err         error
		want        string
	}{
		{"n=-", "1\n\nx\n", 0, invalid("runs[1].parameters.n"), "invalid\n  stdin:3: parameters.n: no number"},
		{"-", "a,n\n\"two\nlines\",1\n\nb,x\n", 0, invalid("body.runs[1].parameters.n"),
			"invalid\n  stdin:5: parameters.n: no number"},
		{"n=-", "1\n2\n3\nx\n", 2, fmt.Errorf("second request: %w", invalid("runs[1]")),
			"2 of 4 runs were started, but none from stdin:3 on: invalid\n  stdin:4: no number"},
		{"-", "n\n1\n2\n", 0, invalid("body.runs[1]"), "invalid\n  stdin:3: no number"},
		{"n=-", "1\n", 0, invalid("runs[7]"), "invalid\n  runs[7]: no number"},
	} {
		rows, err := readEach(test.from, test.input)
		require.NoError(t, err)
		require.EqualError(t, locateRows(test.err, rows, test.started), test.want)
	}
}

func TestEach_RowsHaveResources(t *testing.T) {
	t.Parallel()
	rows, err := readEach("-", "cpus,resources.cpus,resources.memory\na,,\nb,4,\nc,,512\n")
	require.NoError(t, err)
	flags := api.NewRun{Resources: &api.RunResources{CPUs: new(2.0), GPUs: new(0)}}
	for i, want := range []string{"cpus=2,gpus=0", "cpus=4,gpus=0"} {
		run, err := rows[i].newRun(flags)
		require.NoError(t, err)
		require.Equal(t, want, run.Resources.String())
		require.Equal(t, map[string]string{"cpus": "ab"[i : i+1]}, run.Parameters)
	}
	_, err = rows[2].newRun(flags)
	require.ErrorContains(t, err, `stdin:4: resources.memory: "512" has no unit`)
}
