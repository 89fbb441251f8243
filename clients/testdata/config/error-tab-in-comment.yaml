#	comment
