package mesos

import (
	"fmt"
	"testing"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	"github.com/mesos/mesos-go/api/v1/lib/scheduler"
	"github.com/stretchr/testify/require"
)

// encodedOffers returns an event with an offer of each agent.
func encodedOffers(t testing.TB, agents, executorsEach int) []byte {
	e := offerEvent("", "")
	e.Offers.Offers = nil
	for i := range agents {
		o := offerEvent(fmt.Sprint("o", i), fmt.Sprint("a", i), mesos.Resource{
			Name: "cpus", Type: mesos.SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: float64(i)},
		}).Offers.Offers[0]
		o.AllocationInfo = &mesos.Resource_AllocationInfo{Role: new("web")} // follows the executors
		for n := range executorsEach {
			o.ExecutorIDs = append(o.ExecutorIDs, mesos.ExecutorID{Value: fmt.Sprintf("b1x7-%06d", n)})
		}
		e.Offers.Offers = append(e.Offers.Offers, o)
	}
	record, err := e.Marshal()
	require.NoError(t, err)
	return record
}

func TestEventDecoder_DropsOnlyTheExecutorsOfOffers(t *testing.T) {
	t.Parallel()
	var d eventDecoder
	want := new(scheduler.Event)
	require.NoError(t, want.Unmarshal(encodedOffers(t, 3, 0)))
	for _, executors := range []int{0, 1, 20, 2000} { // with lengths of 1, 2 and 3 bytes
		record := encodedOffers(t, 3, executors)
		got, err := d.decode(record)
		require.NoError(t, err)
		require.Equal(t, want, got)
		_, err = d.decode(record[:len(record)-1])
		require.Error(t, err)
	}
}

// BenchmarkFirstOffers decodes the first offers of a cluster with a million tasks.
func BenchmarkFirstOffers(b *testing.B) {
	record := encodedOffers(b, 10_000, 100)
	b.ReportAllocs()
	for b.Loop() {
		_, err := new(eventDecoder).decode(record)
		require.NoError(b, err)
	}
}
