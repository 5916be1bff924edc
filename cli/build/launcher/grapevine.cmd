@"%~dp0runtime\node.exe" "%~dp0app\dist\cli\main.js" %*
