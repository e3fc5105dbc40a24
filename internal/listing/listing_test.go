package listing

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVerify_AcceptsOnlyWhatWasSigned(t *testing.T) {
	isListed, ok := Verify(Sign(true, "key"), "key")
	require.True(t, isListed && ok)
	changed := bytes.Replace(Sign(true, "key"), []byte("true"), []byte("false"), 1)
	for _, data := range [][]byte{Sign(true, "other"), changed, []byte(`{"exec":{}}`), nil} {
		_, ok := Verify(data, "key")
		require.False(t, ok, "%s", data)
	}
}
