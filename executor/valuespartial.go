package executor

import (
	"sort"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// minWriteBuffer is less than the buffer of any common I/O library. A smaller file was not cut off by a partial flush.
const minWriteBuffer = 512

// collectPartialValues reads what an unsuccessful run has written, for its workflow's teardowns. One bad line must not
// hide the other resources from them, so it leaves out only the lines that it cannot use.
func (t *task) collectPartialValues(o *outcome) {
	text, err := t.readValuesFile()
	if err != nil {
		o.message += "; teardowns get no values, since $PERIGEE_VALUES cannot be read"
		return
	}
	var lines []string
	unusable := 0
	for line := range strings.Lines(text) {
		// Half a path or name could make a teardown delete something else.
		mayBeCutOff := len(text) >= minWriteBuffer && !strings.HasSuffix(line, "\n")
		if _, err := api.ParseValues(line); err != nil || mayBeCutOff || t.checkNoSecrets(line) != nil {
			unusable++
			continue
		}
		lines = append(lines, line)
	}
	encode := func(n int) (string, error) { return api.ValuesJSON(strings.Join(lines[:n], "")) }
	fitting := sort.Search(len(lines), func(last int) bool {
		_, err := encode(last + 1)
		return err != nil
	})
	t.values, _ = encode(fitting)
	switch {
	case fitting < len(lines) || len(text) > api.MaxValues:
		o.message += "; $PERIGEE_VALUES is too large, so teardowns get only " + english.Count(fitting, "line")
	case unusable > 0:
		o.message += "; teardowns do not get " + english.Count(unusable, "unusable line") + " of $PERIGEE_VALUES"
	}
}
