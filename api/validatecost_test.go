package api_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// joinEach returns n formatted entries, separated by commas.
func joinEach(n int, entry func(i int) string) string {
	entries := make([]string, n)
	for i := range entries {
		entries[i] = entry(i)
	}
	return strings.Join(entries, ",")
}

func workflowWith(n int, task func(i int) string) string {
	tasks := joinEach(n, func(i int) string { return fmt.Sprintf(`"t%d":{"run":"a/b/d",%s}`, i, task(i)) })
	return `{"job":"a/b/c","kind":"workflow","tasks":{` + tasks + `}}`
}

func chainEndingIn(n int, last string) string {
	return workflowWith(n, func(i int) string {
		if i == n-1 {
			return `"needs":["` + last + `"]`
		}
		return fmt.Sprintf(`"needs":["t%d"]`, i+1)
	})
}

func TestValidate_StopsAtTooManyTasks(t *testing.T) {
	t.Parallel()
	_, err := api.DecodeSpec([]byte(chainEndingIn(1001, "t0")))
	require.EqualError(t, err, "tasks: has 1001 entries: at most 1000 are allowed")
}

// An unknown name elsewhere does not hide a cycle.
func TestValidate_FindsACycleBehindAnUnknownTask(t *testing.T) {
	t.Parallel()
	needs := []string{`"t1","t2"`, `"gone"`, `"t0"`}
	_, err := api.DecodeSpec([]byte(workflowWith(3, func(i int) string { return `"needs":[` + needs[i] + `]` })))
	require.ErrorContains(t, err, "t0 needs t2 needs t0")
}
