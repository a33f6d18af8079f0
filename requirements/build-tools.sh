# Sourced from the repository's root. To build a wheel, pip installs the newest build tools whatever
# the lock says; these variables pin them. pip reads the first before version 26.2, then the second.
export PIP_CONSTRAINT=requirements/build-tools.txt
export PIP_BUILD_CONSTRAINT=requirements/build-tools.txt
