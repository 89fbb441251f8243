package member

// AdviceUpgrade ends each message about two nodes whose builds are more than one release apart.
const AdviceUpgrade = "upgrade one release at a time, or, if the nodes keep their data directories, " +
	"stop all of them and then start the new version"
