// With the race detector, sync.Pool drops its items at random, so allocations do not measure work.
//go:build !race

package api_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// Work that grows faster than the input shows as allocations. The test is not parallel, since it counts those of the
// whole process.
func TestDecodeSpec_CostIsLinear(t *testing.T) {
	const batch = `{"job":"a/b/c","kind":"batch","command":"x","resources":{"cpus":1,"memory":"1GiB"},`
	repeat := func(n int, entry string) string { return joinEach(n, func(int) string { return entry }) }
	numbered := func(n int, format string) string {
		return joinEach(n, func(i int) string { return fmt.Sprintf(format, i) })
	}
	for name, tt := range map[string]struct{ body, want string }{
		"a chain that ends in a typo": {chainEndingIn(1000, "t555x"), `there is no task "t555x"; did you mean "t555"?`},
		"a long cycle":                {chainEndingIn(1000, "t990"), "t990 needs t991 needs t992"},
		"too many tasks":              {chainEndingIn(9000, "typo"), "has 9000 entries: at most 1000 are allowed"},
		"unknown needs everywhere": {
			workflowWith(1000, func(int) string { return `"needs":[` + numbered(40, `"u%d"`) + `]` }), "more problems"},
		"a long name for all tasks": {
			`{"job":"` + strings.Repeat("a", 200_000) + `","kind":"workflow","tasks":{` +
				numbered(1000, `"t%d":{"command":"x","resources":{"cpus":1,"memory":"1GiB"}}`) + `}}`, "is not a job"},
		"many ports and checks": {
			batch + `"ports":[` + numbered(50_000, `"port-with-a-long-name-%d"`) + `],"sidecars":[` +
				numbered(64, `{"name":"s%d","command":"x","health":{"http":{"port":"nope"}}}`) + `]}`, "at most 100"},
		"unknown parameters in auto_memory": {
			batch + `"parameters":{` + numbered(100, `"p%d":{}`) + `},"auto_memory":{"by":"` +
				numbered(50_000, "q%d") + `"}}`,
			"has 50000 entries"},
		"many values below a long name": {
			batch + `"parameters":{"` + strings.Repeat("p", 60_000) + `":{"values":[` + repeat(20_000, `""`) + `]}}}`,
			"below very long names"},
		"wrong types everywhere": {batch + `"sidecars":[` + repeat(90_000, "1") + `]}`, "more problems"},
		"too many values":        {batch + `"setup":[` + repeat(100_000, `"x"`) + `]}`, "more than 100000 values"},
		"too much text":          {batch + `"user":"` + strings.Repeat("u", 4<<20) + `"}`, "more than 4 MiB of text"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := api.DecodeSpec([]byte(tt.body))
		runtime.ReadMemStats(&after)
		require.ErrorContains(t, err, tt.want, name)
		values := strings.Count(tt.body, ",") + strings.Count(tt.body, ":")
		require.Less(t, int(after.TotalAlloc-before.TotalAlloc), 20*len(tt.body)+3000*values, name)
	}
}
