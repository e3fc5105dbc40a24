package core

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A record must fit in one journal entry of 500 KiB. The API limits request data. These limits are for text from Mesos,
// and for records that grow over time.
const (
	// maxMessage limits a text from Mesos, in bytes.
	maxMessage = 4 << 10
	// maxRunReason limits the reason of a run, which may quote a Mesos message. maxTaskReason limits the reason why a
	// workflow task could not start.
	maxRunReason  = maxMessage + 2<<10
	maxTaskReason = 1 << 10
	// maxTimeline limits an encoded timeline, in bytes. If it is exceeded, the newest timelineKeep entries are
	// retained.
	maxTimeline  = 32 << 10
	timelineKeep = 50
	// maxRepository limits the record of a Git repository, in bytes.
	maxRepository = 490 << 10
)

// validText converts external text to valid UTF-8 of limited length.
func validText(s string) string { return clip(s, maxMessage) }

// clip returns a text as valid UTF-8, cut after n bytes.
func clip(s string, n int) string {
	if !utf8.ValidString(s) { // many times as fast as ToValidUTF8
		s = strings.ToValidUTF8(s, "?")
	}
	if len(s) <= n {
		return s
	}
	return fmt.Sprintf("%s… (%d bytes in all)", cut.Head(s, n), len(s))
}

// redactedText is like validText but also redacts secrets. Use it for text shown to users, webhooks and logs, such as a
// failure reason.
func redactedText(s string) string { return secret.MaskText(validText(s)) }

// trimTimeline shortens a long timeline to its first and its newest entries.
func trimTimeline(timeline []byte) []byte {
	if len(timeline) <= maxTimeline {
		return timeline
	}
	var l record.Timeline
	if proto.Unmarshal(timeline, &l) != nil {
		return timeline // from a newer version: leave it alone
	}
	for keep := timelineKeep; ; keep /= 2 {
		short := &record.Timeline{}
		if n := len(l.Moments); n > keep+1 {
			omitted := l.Moments[n-keep-1]
			short.Moments = append(short.Moments, l.Moments[0],
				&record.Moment{At: omitted.At, State: omitted.State, Message: "… earlier entries omitted"})
			short.Moments = append(short.Moments, l.Moments[n-keep:]...)
		} else {
			short.Moments = l.Moments
		}
		b, err := proto.Marshal(short)
		if err != nil {
			panic(err) // it was encoded before
		}
		if len(b) <= maxTimeline/2 || keep == 0 {
			return b
		}
	}
}
