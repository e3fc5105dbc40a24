package record

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
)

func TestOptional_IsEncodedLikeAPlainString(t *testing.T) {
	const avoidTag = "\xc2\x02" // field 40, with a length
	encoded, err := proto.Marshal(&Task{Avoid: Optional("a1"), Home: Optional("")})
	require.NoError(t, err)
	require.Equal(t, avoidTag+"\x02a1", string(encoded))
}

// The next size class of Go's allocator would cost a million tasks 64 MB more.
func TestTask_StaysInItsSizeClass(t *testing.T) {
	const sizeClass, allocationHeader = 704, 8
	require.LessOrEqual(t, int(reflect.TypeFor[Task]().Size()), sizeClass-allocationHeader,
		"group small fields, or make a rarely set string optional")
}
