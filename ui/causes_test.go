package ui

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCauses_NeverPointAtAnotherCause(t *testing.T) {
	t.Parallel()
	c := &causes{}
	c.add("exited with status 4")
	var rows []string
	for _, status := range []string{"4", "2", "2", "3", "2"} {
		row := strings.TrimPrefix(string(c.Once("exited with status "+status)), `<details class="repeat"><summary>`)
		visible, _, _ := strings.Cut(row, "</summary>")
		rows = append(rows, visible)
	}
	require.Equal(t,
		[]string{"See above", "exited with status 2", "See above", "exited with status 3", "An earlier cause"}, rows)
}
