@echo off
rem On Windows, the scripts of package.json that start with "exec" run this file, because cmd.exe
rem has no such command and searches the current folder. Other systems never read it.

rem These two scripts continue with their alternative command.
if "%npm_lifecycle_event%"=="prepare" exit /b 1
if "%npm_lifecycle_event%"=="build" exit /b 1

>&2 echo balsa: this command does not support Windows, so run it in WSL, the Windows Subsystem for Linux.
exit /b 1
