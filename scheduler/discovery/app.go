package discovery

// AppTask is a running task of a Marathon app, whichever scheduler runs it.
type AppTask struct {
	ID    string
	Agent string // Mesos's ID of the agent; "" if it is not known
	Host  string // of the agent
	// Addresses are the task's own, in a container network; otherwise clients reach it at Host.
	Addresses []string
	Ports     []AppPort
}

// AppPort is a port of an AppTask, for one protocol.
type AppPort struct {
	Name     string // may be ""
	Protocol string // tcp or udp
	Number   int    // at the task's address
	OnHost   int    // at the agent's address; 0 if it is not published
}
