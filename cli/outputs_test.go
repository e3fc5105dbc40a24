package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestChosenOutputs(t *testing.T) {
	all := &api.Outputs{Task: "t-1", Files: []api.Output{{Path: "junit.xml"}, {Path: "shots/a.png"}, {Path: "shots/b.txt"}, {Path: "shots/big.png", Error: "it is too large"}, {Path: "x[1]"}}}
	for _, c := range []struct {
		names []string
		whole bool
		want  []string
		fails string
	}{
		{whole: true, want: []string{"junit.xml", "shots/a.png", "shots/b.txt", "x[1]"}},
		{names: []string{"shots/b.txt", "./junit.xml"}, want: []string{"shots/b.txt", "junit.xml"}},
		{names: []string{"shots/*.png"}, want: []string{"shots/a.png"}},
		{names: []string{"shots/"}, want: []string{"shots/a.png", "shots/b.txt"}},
		{names: []string{"shots/*.{png,txt}", "shots/a.png"}, want: []string{"shots/a.png", "shots/b.txt"}},
		{names: []string{"shots", "!./**/*.png"}, want: []string{"shots/b.txt"}},
		{names: []string{"!shots"}, whole: true, want: []string{"junit.xml", "x[1]"}},
		{names: []string{"!shots"}, fails: "has nothing to exclude from"},
		{names: []string{"x[1]"}, want: []string{"x[1]"}},
		{names: []string{"shots/big.png"}, fails: "was not uploaded: it is too large"},
		{names: []string{"junit.xml", "*.mp4"}, fails: "task t-1 has no output *.mp4"},
	} {
		files, err := selection{c.names, c.whole}.from(all.Files, "task t-1")
		if c.fails != "" {
			require.ErrorContains(t, err, c.fails)
			continue
		}
		require.NoError(t, err)
		var paths []string
		for _, f := range files {
			paths = append(paths, f.Path)
		}
		require.Equal(t, c.want, paths, c.names)
	}
}
