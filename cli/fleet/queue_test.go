package fleet

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestQueue(t *testing.T) {
	needs := func(files ...int) File { return File{Needs: files} }
	for name, c := range map[string]struct {
		files    []File
		outcomes []State // of the first files; the others are deployed
		waves    [][]int
	}{
		"eight at a time":     {make([]File, 9), nil, [][]int{{0, 1, 2, 3, 4, 5, 6, 7}, {8}}},
		"three failures stop": {make([]File, 9), []State{Failed, Failed, Failed}, [][]int{{0, 1, 2, 3, 4, 5, 6, 7}}},
		"other outcomes do not": {make([]File, 9), []State{Failed, Failed, Rejected, Superseded},
			[][]int{{0, 1, 2, 3, 4, 5, 6, 7}, {8}}},
		"nor does an old failure": {append([]File{{IsBroken: true}}, make([]File, 8)...),
			[]State{Failed, Failed, Failed},
			[][]int{{0, 1, 2, 3, 4, 5, 6, 7}, {8}}},
		"a second command": {
			[]File{{FailedAt: time.Unix(2, 0)}, {FailedAt: time.Unix(1, 0)}, {},
				{IsUnderWay: true}, {State: Unchanged}},
			nil, [][]int{{3, 2, 1, 0}}},
		"dependencies":             {[]File{needs(1), needs(2), {State: Unchanged}}, nil, [][]int{{1}, {0}}},
		"a failed dependency":      {[]File{{}, needs(0), needs(1)}, []State{Failed}, [][]int{{0}}},
		"a cycle":                  {[]File{needs(1), needs(2), needs(1)}, nil, [][]int{{1}, {0, 2}}},
		"a cycle behind a failure": {[]File{{}, needs(2), needs(0, 1)}, []State{Rejected}, [][]int{{0}}},
	} {
		var files []*File
		for _, f := range c.files {
			f.State = cmp.Or(f.State, NotStarted)
			files = append(files, &f)
		}
		outcomes := append(c.outcomes, make([]State, len(files))...)
		q := NewQueue(files)
		for _, want := range append(c.waves, nil) {
			var wave []int
			for i, ok := q.Next(); ok; i, ok = q.Next() {
				wave = append(wave, i)
			}
			require.Equal(t, want, wave, name)
			for _, i := range wave {
				q.Finish(i, cmp.Or(outcomes[i], Deployed))
			}
		}
	}
}
