// Package ping is the framework message with which the leader asks an executor for a status update. The update has the
// number of the ping in api.Report.Pong. A ping changes nothing else, so it is not signed.
package ping

import (
	"strconv"
	"strings"
)

const prefix = "ping "

// Encode returns the data of the message.
func Encode(number int64) []byte { return strconv.AppendInt([]byte(prefix), number, 10) }

// Decode returns the number in a framework message, and whether that is a ping.
func Decode(data []byte) (number int64, ok bool) {
	digits, ok := strings.CutPrefix(string(data), prefix)
	number, err := strconv.ParseInt(digits, 10, 64)
	return number, ok && err == nil
}
