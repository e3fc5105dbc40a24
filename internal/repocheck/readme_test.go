package repocheck

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The README repeats some figures of docs/performance.md. They must follow when those are measured again.
func TestReadme_QuotesTheMeasuredFigures(t *testing.T) {
	t.Chdir(root)
	readme, err := os.ReadFile("README.md")
	require.NoError(t, err)
	quoted, measured := strings.Join(strings.Fields(string(readme)), " "), page(t, "performance")
	figure := func(text, pattern string) float64 {
		found := regexp.MustCompile(pattern).FindStringSubmatch(text)
		require.NotNil(t, found, pattern)
		n, err := strconv.ParseFloat(strings.ReplaceAll(found[1], ",", ""), 64)
		require.NoError(t, err)
		return n
	}
	for sentence, row := range map[string]string{
		`finishes ([\d,]+) short runs a second`:     `\| ([\d,]+)/s \| .RunsZooKeeper/100-a-call`,
		`([\d.]+) seconds after a planned handover`: `(?m)^\| 100,000 \|.* \| ([\d.]+) s \|$`,
		`([\d.]+) seconds after a crash`:            `\| ([\d.]+) s \| .Takeover/expiry`,
		`starts (\d+) ms after`:                     `submission to running \| p50 (\d+) ms`,
		`burst finishes (\d+) runs`:                 `\| (\d+)/s \| \d+% of its rate`,
		`files takes ([\d.]+) seconds`:              `20,000 files \| [\d.]+ s and ([\d.]+) s`,
		`or (\d+) ms with`:                          `copy: false. \| \d+ ms and (\d+) ms`,
		`new cluster, it finishes (\d+)`:            `on a new cluster \| (\d+)/s`,
		`([\d,]+) if each submits one`:              `\| ([\d,]+)/s \| .RunsZooKeeper/1-a-call`,
		`(\d+)% of the rate`:                        `(\d+)% of its rate`,
	} {
		require.Equal(t, figure(measured, row), figure(quoted, sentence), sentence)
	}
}
