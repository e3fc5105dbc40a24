package cli

import (
	"fmt"
	"net"
)

// notifySystemd notifies systemd that this process is ready, if it runs in a unit with Type=notify.
// `systemctl restart` waits for this.
func notifySystemd(a *app) {
	socket := getenv(a.Environ, "NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	c, err := net.Dial("unixgram", socket)
	if err == nil {
		defer c.Close()
		_, err = c.Write([]byte("READY=1"))
	}
	if err != nil {
		fmt.Fprintln(a.Err, a.paint(yellow, "warning:"), "cannot notify systemd that the scheduler is ready:", err)
	}
}
