package process

import (
	"fmt"
	"syscall"

	"github.com/moby/sys/signal"
	"golang.org/x/sys/unix"
)

// The range of real-time signals, as glibc and Docker number them.
const (
	sigRTMin syscall.Signal = 34
	sigRTMax syscall.Signal = 64
)

// ParseSignal parses a signal as Docker does: SIGQUIT, quit, 3, SIGRTMIN+3 or RTMAX-1.
func ParseSignal(text string) (s syscall.Signal, ok bool) {
	s, err := signal.ParseSignal(text)
	if err != nil || s < 1 || s > sigRTMax {
		return 0, false
	}
	return s, true
}

// SignalName returns a name such as SIGTERM or SIGRTMIN+3.
func SignalName(s syscall.Signal) string {
	switch name := unix.SignalName(s); {
	case name != "":
		return name
	case s == sigRTMin:
		return "SIGRTMIN"
	case s == sigRTMax:
		return "SIGRTMAX"
	case s > sigRTMin:
		return fmt.Sprintf("SIGRTMIN+%d", s-sigRTMin)
	}
	return fmt.Sprintf("signal %d", s)
}
