package httpapi

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPage_ExaminesALimitedNumberOfRecords(t *testing.T) {
	t.Parallel()
	examined := 0
	walk := func(_ string, yield func(string, int) bool) {
		for i := 0; i < 2*maxExamined && yield(fmt.Sprintf("%06d", i), i); i++ {
			examined = i + 1
		}
	}
	out, err := page(Paging{}, walk, func(int) (int, bool) { return 0, false })
	require.NoError(t, err)
	require.Equal(t, maxExamined, examined)
	require.Empty(t, out.Body.Items)
	require.NotEmpty(t, out.Body.Next)
}
